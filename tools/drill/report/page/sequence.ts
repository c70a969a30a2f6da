/**
 * Sequence: turns the events of a run into the rows of a sequence diagram.
 *
 * @module
 */

import type { Boundary } from '../../run/boundary.ts'
import type { RunEvent } from '../../run/event.ts'
import type { Fault } from '../../run/window.ts'
import { BROKER, DATABASE, type Lanes, lanesOf, SENDER } from './lanes.ts'
import { answerWords, faultSentence } from './words.ts'

export interface Arrow {
  readonly kind: 'call' | 'reply'
  readonly from: string
  readonly to: string
  readonly text: string
  /** The answer to a call, unless it has an arrow of its own. */
  result?: string | undefined
  failed?: boolean | undefined
  /** The change that the step made on its server. */
  change?: 'committed' | 'done' | 'not committed yet' | undefined
  /** It never arrives. */
  cut?: boolean | undefined
}

export interface Remark {
  readonly kind: 'fault' | 'death' | 'note' | 'fold'
  readonly text: string
  readonly lane?: string | undefined
}

export type Row = Arrow | Remark

/** The life of a process, or a transaction, from one row to another. */
export interface Span {
  readonly lane: string
  kind: 'life' | 'open' | 'committed' | 'rolled back'
  readonly first: number
  /** Undefined for a process that lives to the end. An open transaction ends at its last statement. */
  last?: number | undefined
}

export interface Sequence {
  readonly lanes: readonly string[]
  readonly rows: readonly Row[]
  readonly spans: readonly Span[]
}

export const isArrow = (row: Row): row is Arrow => row.kind === 'call' || row.kind === 'reply'

/** @param fault - The fault of the window. One in the way the deliveries arrive has no event of its own. */
export function sequenceOf(events: readonly RunEvent[], fault: Fault): Sequence {
  const drawing = new Drawing(events, fault)
  for (const event of events) drawing.add(event)
  return drawing
}

const REPEATS: Readonly<Partial<Record<Fault, string>>> = {
  again: 'The same delivery comes again, as it does when a sender misses the answer.',
  'at-once': 'The same delivery comes three times at once, as it does after impatient clicks.',
}
/** These faults keep a step or its answer from arriving. */
const CUTS: ReadonlySet<Fault | undefined> = new Set(['kill', 'reset', 'lost', 'timeout', 'restart'])
const WRITES = /^(insert into|update|delete from|merge into) /

interface Transaction {
  readonly actor: number
  readonly span: Span
  /** Its latest statement. */
  step: Boundary
  hasWritten: boolean
}

class Drawing implements Sequence {
  readonly lanes: readonly string[]
  readonly rows: Row[] = []
  readonly spans: Span[] = []
  readonly #lanes: Lanes
  readonly #calls = new Map<Boundary | undefined, { readonly arrow: Arrow; readonly event: RunEvent }>()
  /** By process: the step that a fault holds back. */
  readonly #held = new Map<number, Arrow>()
  /** By process and connection. */
  readonly #transactions = new Map<string, Transaction>()
  readonly #lives = new Map<number, Span>()
  readonly #delivered = new Set<number | undefined>()
  readonly #isNumbered: boolean
  #repeat: string | undefined
  /** Processes that acknowledge a message, and have not been shown to receive one. */
  readonly #consumers: Set<number>
  /** Messages that are published, and not yet shown to be received. */
  #queued = 0

  constructor(events: readonly RunEvent[], fault: Fault) {
    this.#lanes = lanesOf(events)
    this.lanes = this.#lanes.names
    const acknowledgements = events.filter(
      ({ boundary }) => boundary?.kind === 'amqp' && boundary.label.endsWith('ack'),
    )
    this.#consumers = new Set(acknowledgements.map(({ actor }) => actor))
    this.#isNumbered = events.some(({ delivery = 0 }) => delivery > 0)
    this.#repeat = REPEATS[fault]
    if (fault === 'reorder') this.rows.push({ kind: 'fault', text: 'The deliveries come in the opposite order.' })
  }

  add(event: RunEvent): void {
    const { actor, kind, boundary, text } = event
    const lane = actor === 0 ? undefined : this.#lanes.process(actor)
    if (kind === 'delivery') this.#markRepeat(event)
    if (lane !== undefined && !this.#lives.has(actor))
      this.#lives.set(actor, this.#begin(lane, 'life', this.rows.length))
    if (kind === 'delivery') this.#delivery(event, lane)
    else if (kind === 'step' && boundary !== undefined) this.#step(event, boundary)
    else if (kind === 'answer' && boundary !== undefined) this.#answer(boundary)
    else if (kind === 'answer') this.#answerToSender(event)
    else if (kind === 'fault') this.#fault(event, lane)
    else if (kind === 'note') this.#note(event, lane)
    else if (kind === 'death') {
      this.rows.push({ kind: 'death', lane, text: sentence(`${lane ?? ''} ${text}`) })
      this.#endProcess(actor)
    }
  }

  #markRepeat({ delivery }: RunEvent): void {
    if (this.#repeat !== undefined && this.#delivered.has(delivery)) {
      this.rows.push({ kind: 'fault', lane: SENDER, text: this.#repeat })
      this.#repeat = undefined
    }
    this.#delivered.add(delivery)
  }

  #delivery({ text, delivery = -1 }: RunEvent, lane: string | undefined): void {
    const short = text.replace(/ arrives$/, '').replace('a message is published to', 'message to')
    const number = this.#isNumbered && delivery >= 0 ? ` (delivery ${delivery + 1})` : ''
    if (lane === undefined) this.#queued += 1
    this.rows.push({ kind: 'call', from: SENDER, to: lane ?? BROKER, text: `${short}${number}` })
  }

  #answerToSender({ actor, text, outcome }: RunEvent): void {
    const silent = outcome === 'again' && /^(socket hang up|no answer|the process (ended|is dead)|\w+ ECONN)/.test(text)
    const from = this.#lanes.process(actor)
    const failed = outcome !== 'done'
    this.rows.push({ kind: 'reply', from, to: SENDER, text: silent ? 'no answer' : text, failed, cut: silent })
  }

  #step(event: RunEvent, boundary: Boundary): void {
    const from = this.#lanes.process(event.actor)
    this.#receive(event.actor)
    const arrow: Arrow = {
      kind: 'call',
      from,
      to: this.#lanes.server(event),
      text: boundary.label,
      result: 'no answer',
    }
    this.#calls.set(boundary, { arrow, event })
    this.rows.push(arrow)
    const open = boundary.kind === 'sql' ? this.#transactions.get(connectionOf(event)) : undefined
    if (open !== undefined) open.step = boundary
  }

  /** The way of a message to a process is not a step, so it is drawn before the next step of the process. */
  #receive(actor: number): void {
    const isRepeat = this.#consumers.delete(actor) && this.#queued === 0
    const arrow: Arrow = { kind: 'call', from: BROKER, to: this.#lanes.process(actor), text: 'the message' }
    if (isRepeat && this.#delivered.size > 0) this.rows.push({ ...arrow, text: 'the message again' })
    for (; this.#queued > 0; this.#queued -= 1) this.rows.push(arrow)
  }

  #answer(boundary: Boundary): void {
    const call = this.#calls.get(boundary)
    if (call === undefined || boundary.answer === undefined) return
    const { arrow, event } = call
    const { failed, inTransaction, durable } = boundary.answer
    const connection = connectionOf(event)
    const open = boundary.kind === 'sql' ? this.#transactions.get(connection) : undefined
    // The COMMIT of a transaction that only read must not look like one more effect.
    const change = open?.hasWritten === false && boundary.label === 'COMMIT' ? undefined : changeOf(boundary)
    const ending = { result: answerWords(boundary), failed, change }
    const asked = this.rows.lastIndexOf(arrow)
    const isPrompt = asked >= 0 && this.rows.slice(asked + 1).every((row) => canOvertake(arrow, change, row))
    if (isPrompt) Object.assign(arrow, ending)
    else {
      arrow.result = ''
      this.rows.push({ kind: 'reply', from: arrow.to, to: arrow.from, text: arrow.text, ...ending })
    }
    if (boundary.kind !== 'sql') return
    const last = isPrompt ? asked : this.rows.length - 1
    if (!inTransaction) this.#endTransaction(connection, durable ? 'committed' : 'rolled back', last)
    else if (this.#lives.get(event.actor)?.last === undefined) {
      const span = open?.span ?? this.#begin(DATABASE, 'open', last)
      span.last = last
      const hasWritten = open?.hasWritten === true || change !== undefined
      this.#transactions.set(connection, { actor: event.actor, span, step: boundary, hasWritten })
    }
  }

  #fault(event: RunEvent, process: string | undefined): void {
    const { fault, side, actor } = event
    const call = this.#calls.get(event.boundary)
    if (call !== undefined) {
      const { arrow } = call
      if ((fault === 'during' || fault === 'pause') && this.rows.at(-1) === arrow) {
        this.rows.pop()
        this.#held.set(actor, arrow)
      } else if (side === 'before') {
        arrow.cut = CUTS.has(fault) || fault === 'broker-restart'
        if (arrow.cut) arrow.result = 'never arrives'
      } else if (CUTS.has(fault) && arrow.result !== 'sent') {
        const last = this.rows.at(-1)
        if (last?.kind === 'reply') last.cut = true
        else this.rows.push({ kind: 'reply', from: arrow.to, to: arrow.from, text: 'answer never arrives', cut: true })
      }
    }
    const lane = process ?? call?.arrow.to ?? SENDER
    this.rows.push({ kind: 'fault', lane, text: faultSentence(event, lane) })
    if (fault === 'kill') this.#endProcess(actor)
    else if (fault === 'restart') this.#rollBack(() => true)
    else if (CUTS.has(fault) && call?.arrow.to === DATABASE) this.#rollBack(({ step }) => step === event.boundary)
  }

  #note({ actor, text, fault }: RunEvent, lane: string | undefined): void {
    this.rows.push({ kind: 'note', lane, text: sentence(`${lane ?? ''} ${text}`) })
    const held = this.#held.get(actor)
    if (held !== undefined) this.rows.push(held)
    this.#held.delete(actor)
    if (fault === 'again') for (const number of this.#lives.keys()) this.#endProcess(number)
  }

  #begin(lane: string, kind: Span['kind'], first: number): Span {
    const span: Span = { lane, kind, first }
    this.spans.push(span)
    return span
  }

  #endProcess(number: number): void {
    const life = this.#lives.get(number)
    if (life !== undefined) life.last ??= this.rows.length - 1
    this.#rollBack(({ actor }) => actor === number)
  }

  #rollBack(isHit: (transaction: Transaction) => boolean): void {
    for (const [connection, transaction] of this.#transactions) {
      const { step } = transaction
      // A COMMIT that is on its way to the server may still succeed.
      const commits = step.label.includes('COMMIT') && this.#calls.get(step)?.arrow.cut !== true
      if (!isHit(transaction) || commits) continue
      this.rows.push({ kind: 'note', lane: DATABASE, text: 'The open transaction is rolled back.' })
      this.#endTransaction(connection, 'rolled back', this.rows.length - 1)
    }
  }

  #endTransaction(connection: string, kind: Span['kind'], last: number): void {
    const span = this.#transactions.get(connection)?.span
    if (span !== undefined) Object.assign(span, { kind, last })
    this.#transactions.delete(connection)
  }
}

/**
 * Whether the answer to `call` may be drawn with it, before a row that came in between. That saves an arrow, but must not
 * hide a wait for a lock, or show a change before a read that missed it.
 */
function canOvertake(call: Arrow, change: Arrow['change'], row: Row): boolean {
  if (row.kind !== 'call') return false
  if (row.from === call.from && row.text === call.text) return true
  return change === undefined && row.change === undefined && !/COMMIT|ROLLBACK/.test(row.text)
}

const connectionOf = ({ actor, boundary }: RunEvent): string => `${actor} ${boundary?.connection}`

export function changeOf({ kind, label, answer }: Boundary): Arrow['change'] {
  if (answer === undefined || answer.failed) return undefined
  const { text, durable, inTransaction } = answer
  if (kind !== 'sql') return durable && text !== 'sent' ? 'done' : undefined
  // A select that calls a function counts as durable, but only a label such as `insert into` shows that it wrote.
  const isSelect = /^SELECT \d+$/.test(text)
  const wrote = isSelect
    ? WRITES.test(label) && text !== 'SELECT 0'
    : /\b(INSERT 0|UPDATE|DELETE|MERGE) [1-9]/.test(text)
  if (inTransaction) return wrote ? 'not committed yet' : undefined
  return durable && (wrote || !isSelect) ? 'committed' : undefined
}

function sentence(text: string): string {
  const trimmed = text.trim()
  return `${trimmed.charAt(0).toUpperCase()}${trimmed.slice(1)}${trimmed.endsWith('.') ? '' : '.'}`
}
