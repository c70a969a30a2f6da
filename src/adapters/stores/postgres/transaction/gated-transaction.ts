/**
 * Gated transaction: BEGIN, a deciding statement (the gate) and the work's first statement leave in one trip; the
 * work's last act (our own rows) and COMMIT in another.
 *
 * The gate raises when the work must not run. That aborts the transaction on the server, so whatever was sent behind
 * it fails with 25P02 and nothing of the work runs in the database. The handle given to the work is dead from then
 * on, and after the end.
 *
 * Our own statements of a trip leave as one batch (../connection/wire/batch.ts); a client that takes none gets them as one simple-query
 * string. Either way an error stops what is behind it, so COMMIT is never reached after a failed statement of ours.
 *
 * The work's first statement travels under one Sync with BEGIN and the gate (../connection/wire/led-query.ts). Where it cannot (a text
 * without values, a cursor, another driver), a pipelining client sends it right behind the gate, in the same
 * packet; another one waits for the gate first.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { observed } from '../../../../shared/forgotten.ts'
import { classify } from '../connection/classify.ts'
import type { Connections } from '../connection/connections.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/handle.ts'
import type { BatchEnd } from '../connection/wire/batch.ts'
import { isSubmittable, sendLed } from '../connection/wire/led-query.ts'
import { type Answer, type OwnSettings, OwnStatements } from '../connection/wire/own-statements.ts'
import { textOf } from '../guarded/call.ts'
import { GateAnswer } from './gate-answer.ts'
import { controlOf, endedBefore, type HandledTransaction, HandleTraps, refused, refusedQuery } from './user-handle.ts'
import { Written } from './written.ts'

/** How a transaction opens. */
export interface Opening {
  /** `begin`, with an isolation level when one is asked for. */
  readonly begin: string
  /** Decides; its error means that the work must not run. */
  readonly gate: PgStatement
}

/**
 * How a commit ended.
 * - `committed`: tag COMMIT seen and every statement before it answered.
 * - `rolledBack`: certainly nothing of it is there; `error` says why (absent: the transaction had failed before).
 * - `unknown`: no answer, or the session ended while COMMIT was under way.
 */
export type CommitResult =
  | { readonly kind: 'committed'; readonly results: readonly PgResult[] }
  | { readonly kind: 'rolledBack'; readonly error: unknown }
  | { readonly kind: 'unknown'; readonly error: unknown }

const COMMIT: PgStatement = { name: 'eo_commit', text: 'commit' }
const ROLLBACK: PgStatement = { text: 'rollback' }

const beginNames = new Map<string, string>()

/** BEGIN and COMMIT are prepared as well: parsing them costs as much as running them. */
function beginName(begin: string): string {
  let name = beginNames.get(begin)
  if (name === undefined) {
    name = `eo_${begin.replace(/\W+/g, '_')}`
    beginNames.set(begin, name)
  }
  return name
}

type Phase = 'unsent' | 'open' | 'ended'

export class GatedTransaction<C extends PgClient> implements HandledTransaction {
  /** The user's handle: the client itself, with `query` opening lazily and with what is ours refused. */
  readonly tx: C
  readonly written: Written = new Written()
  usedBeside: HandledTransaction['usedBeside']
  isCommitted = false
  readonly #client: C
  readonly #connections: Connections<C>
  readonly #opening: Opening
  readonly #own: OwnStatements
  #phase: Phase = 'unsent'
  /** The connection ended otherwise than by giving it back in order. */
  #lost = false
  /** Why it was cut off. */
  #cut: Error | undefined
  /** Whether BEGIN and the gate were sent, and whether the work's first statement shares their Sync. */
  #sent = false
  #led = false
  /** Whether BEGIN was a message of its own, so that something may be sent behind the gate before it has answered. */
  #apart = false
  readonly #answerOfGate: GateAnswer = new GateAnswer()
  /** Made when somebody waits for the gate's answer. */
  #gate: Promise<PgResult> | undefined
  #conflict: unknown
  #keptConflict: unknown
  #statements = 0
  /** Why it must not be committed. */
  #doom: OnceError | undefined
  #given = false
  /** Made when somebody waits for the end. */
  #ended: { readonly promise: Promise<void>; readonly resolve: () => void } | undefined

  constructor(client: C, connections: Connections<C>, opening: Opening, settings: OwnSettings) {
    this.#client = client
    this.#connections = connections
    this.#opening = opening
    this.#own = new OwnStatements(client, settings)
    this.tx = this.#handle()
  }

  get pool(): object {
    return this.#connections.pool
  }

  get statements(): number {
    return this.#statements
  }

  get ended(): Promise<void> {
    if (this.#given) return Promise.resolve()
    if (this.#ended === undefined) {
      let resolve = () => {}
      const promise = new Promise<void>((done) => {
        resolve = done
      })
      this.#ended = { promise, resolve }
    }
    return this.#ended.promise
  }

  get isCutOff(): boolean {
    return this.#lost || this.#answerOfGate.refusedBy !== undefined || this.conflict !== undefined
  }

  doom(reason: OnceError): void {
    this.#doom ??= reason
  }

  /**
   * Answer of the gate; undefined while nothing was sent. Never an unhandled rejection. From when it is asked for it has
   * to come in time, or the connection is cut.
   */
  get gate(): Promise<PgResult> | undefined {
    if (this.#sent && this.#gate === undefined) {
      this.#gate = this.#answerOfGate.wait()
      const { answerTimeoutMs } = this.#own.settings
      this.#answerOfGate.expect(answerTimeoutMs, () => {
        const error = lateAnswer(answerTimeoutMs)
        this.abort(error)
        this.#answerOfGate.decide(error, [])
      })
    }
    return this.#gate
  }

  /** Answer of the gate once it is there and lets the work run. */
  get passed(): PgResult | undefined {
    return this.#answerOfGate.passed
  }

  /**
   * The deadlock or serialization failure that has ended the transaction, whatever the work made of it; undefined when
   * there was none, or a savepoint saved the rest.
   */
  get conflict(): unknown {
    return this.#keptConflict ?? this.#conflict
  }

  keepConflict(): void {
    this.#keptConflict ??= this.#conflict
  }

  /** Sends BEGIN and the gate, as one message, unless that was done. */
  begin(): Promise<PgResult> {
    this.open()
    return this.gate ?? Promise.reject(endedBefore())
  }

  /** The same, for whoever looks at `gate` later. */
  open(): void {
    // Cut off before anything was sent: the client belongs to somebody else by now.
    if (this.#sent || this.#phase !== 'ended') this.#begin(false)
  }

  /** @param behind - Something may be sent behind it before it is answered. */
  #begin(behind: boolean): void {
    if (this.#sent) return
    this.#sent = true
    this.#phase = 'open'
    this.#apart = behind
    this.#sendOpening(behind)
  }

  /** One of our own statements inside the transaction. */
  query(statement: PgStatement): Promise<PgResult> {
    // The client may be somebody else's by now.
    if (this.#phase === 'ended') return Promise.reject(endedBefore())
    this.#statements += 1
    const send = () => this.#inTime(this.#own.one(statement))
    if (this.#led) return this.#answerOfGate.wait().then(send)
    this.#begin(this.#own.pipelined)
    const gate = this.gate as Promise<PgResult>
    return this.#own.pipelined && this.#apart ? send() : gate.then(send)
  }

  /**
   * Sends `statements` and COMMIT in one trip (with the opening in front when nothing was sent before), then gives
   * the connection back, or destroys it when its state is not certain. Never throws.
   */
  commit(statements: readonly PgStatement[]): Promise<CommitResult> {
    // Cut off before COMMIT: the client is no longer ours, and nothing of the transaction is left.
    if (this.#phase === 'ended') return Promise.resolve({ kind: 'rolledBack', error: this.#cut ?? endedBefore() })
    const error = this.#doom
    if (error !== undefined) return this.rollback().then(() => ({ kind: 'rolledBack', error }))
    const opening = this.#sent ? [] : this.#openingStatements()
    const all = [...opening, ...statements, COMMIT]
    const ended = (answer: Answer<readonly PgResult[]>) => this.#committed(answer, opening.length)
    this.#phase = 'ended'
    // A driver without pipelining must not queue behind an undecided gate.
    return this.#own.pipelined || this.#answerOfGate.passed !== undefined
      ? this.#own.answer(all).then(ended)
      : this.#refusal().then(() => this.#own.answer(all).then(ended))
  }

  /** @param ours - How many of the answers are not the caller's. */
  #committed(answer: Answer<readonly PgResult[]>, ours: number): Promise<CommitResult> | CommitResult {
    if (answer.kind === 'late') {
      const error = new Error(`no answer to COMMIT within ${this.#own.settings.answerTimeoutMs} ms`)
      this.#release(error)
      return { kind: 'unknown', error }
    }
    // What was sent behind a refusing gate fails too, and its answers may be read in the same turn.
    if (answer.kind === 'failed') return this.#refusal().then((error) => this.#commitFailed(error ?? answer.error))
    this.isCommitted = answer.value.at(-1)?.command === 'COMMIT'
    this.#release()
    return this.isCommitted
      ? { kind: 'committed', results: answer.value.slice(ours, -1) }
      : { kind: 'rolledBack', error: undefined }
  }

  /** Ends without a trace. Never throws. `lost`: the connection did not answer, or had been cut. */
  async rollback(): Promise<'rolledBack' | 'lost'> {
    if (this.#phase === 'open') {
      this.#phase = 'ended'
      // A refused gate is answered too; only an answer that never comes has to be waited out.
      if (!this.#own.pipelined) await this.#own.inTime(this.begin())
      await this.#rollBack()
    } else if (this.#phase === 'unsent') {
      this.#phase = 'ended'
      this.#release()
    }
    return this.#lost ? 'lost' : 'rolledBack'
  }

  /** Whether the work has left the transaction as it was opened. A failed one is: it can only be rolled back. */
  async untouched(): Promise<boolean> {
    if (this.gate === undefined) return true
    const opened = this.#answerOfGate.passed ?? (await this.gate)
    const text = 'select pg_catalog.pg_current_xact_id_if_assigned()::text as xid'
    const answer = await this.#own.inTime(this.query({ text }))
    return answer.kind !== 'done' || answer.value.rows[0]?.['xid'] === opened.rows[0]?.['xid']
  }

  /** Cuts the connection; the server rolls back. */
  abort(reason: Error): void {
    if (this.#phase === 'ended') return
    this.#phase = 'ended'
    this.#cut = reason
    // Whoever waits for the gate is told why, and not that the connection was lost, which would be tried again.
    this.#answerOfGate.decide(reason, [])
    this.#release(reason)
  }

  /** One of our own answers, in time; a connection that does not answer is cut. */
  async #inTime<T>(answer: Promise<T>): Promise<T> {
    const ended = await this.#own.inTime(answer)
    if (ended.kind === 'done') return ended.value
    if (ended.kind === 'failed') throw ended.error
    const error = lateAnswer(this.#own.settings.answerTimeoutMs)
    this.abort(error)
    throw error
  }

  #release(broken?: Error): void {
    this.#lost = broken !== undefined
    this.#given = true
    this.#connections.release(this.#client, broken)
    this.#ended?.resolve()
  }

  async #rollBack(): Promise<void> {
    const answer = await this.#own.answer([ROLLBACK])
    this.#release(answer.kind === 'done' ? undefined : new Error('ROLLBACK was not answered'))
  }

  #commitFailed(error: unknown): Promise<CommitResult> | CommitResult {
    if (classify(error) === 'connection') {
      this.#release(error instanceof Error ? error : new Error('connection lost'))
      return { kind: 'unknown', error }
    }
    return this.#afterRefusedCommit(error)
  }

  /**
   * An ERROR answer stopped the trip before COMMIT, or is COMMIT's own. The session must live on, or it was no ERROR:
   * severities are told in the language of the server.
   */
  async #afterRefusedCommit(error: unknown): Promise<CommitResult> {
    await this.#rollBack()
    return { kind: this.#lost ? 'unknown' : 'rolledBack', error }
  }

  #openingStatements(): readonly PgStatement[] {
    const { begin, gate } = this.#opening
    return [{ name: beginName(begin), text: begin }, gate]
  }

  /**
   * With a statement of the work on its way behind the gate BEGIN must not take the gate with it when it fails, because
   * the gate is what then ends the session; so there it is a message of its own.
   */
  #sendOpening(behind: boolean): void {
    if (!behind) {
      this.#own.send(this.#openingStatements(), (error, results) => this.#answerOfGate.decide(error, results))
      return
    }
    let begun: Error | null = null
    this.#own.send([{ text: this.#opening.begin }], (error) => {
      begun = error
    })
    this.#own.send([this.#opening.gate], (error, results) => this.#answerOfGate.decide(begun ?? error, results))
  }

  /** Why the gate refused; undefined when it did not, or was not asked. */
  async #refusal(): Promise<unknown> {
    if (this.#answerOfGate.passed !== undefined) return undefined
    return await this.gate?.then(
      () => undefined,
      (error: unknown) => error,
    )
  }

  /**
   * The work's first statement. Led by BEGIN and the gate its answer is not bounded here: it comes with theirs, and may
   * take as long as the work may.
   */
  #first(args: readonly unknown[], send: () => unknown): unknown {
    if (this.#own.port !== null) {
      const { prepare } = this.#own.settings
      const end: BatchEnd = (error, results) => this.#answerOfGate.decide(error, results)
      // Before it is sent: what it is answered at once must find it.
      this.#sent = true
      this.#phase = 'open'
      const told = (error: unknown) => this.#note(error)
      const lead = { port: this.#own.port, statements: this.#openingStatements(), prepare, end, told }
      try {
        const led = sendLed(this.#client, lead, args, () => this.#noted(this.#unled(args, send)))
        this.#led = led !== undefined
        if (led !== undefined) return led.answer
        this.#unsent()
      } catch (error) {
        this.#unsent()
        throw error
      }
    }
    return this.#noted(this.#firstAlone(args, send))
  }

  /** The first statement was handed on without its lead, and refused: BEGIN and the gate are still to be sent. */
  #unled(args: readonly unknown[], send: () => unknown): unknown {
    this.#led = false
    if (this.#phase === 'ended') return refusedQuery(args)
    this.#unsent()
    return this.#firstAlone(args, send)
  }

  #unsent(): void {
    this.#sent = false
    this.#phase = 'unsent'
  }

  #firstAlone(args: readonly unknown[], send: () => unknown): unknown {
    // A query object (a cursor) has to be returned at once.
    if (this.#own.pipelined || isSubmittable(args[0])) return this.#behindGate(send)
    return this.#afterGate(this.begin(), args, send)
  }

  /**
   * A further statement before the gate has answered. Where BEGIN shares a Sync nothing is sent behind it yet: were it to
   * fail, that statement would commit by itself.
   */
  #beforeDecision(args: readonly unknown[], send: () => unknown): unknown {
    if (this.#apart && (this.#own.pipelined || isSubmittable(args[0]))) return send()
    const gate = this.#led ? this.#answerOfGate.wait() : this.begin()
    if (!isSubmittable(args[0])) return this.#afterGate(gate, args, send)
    throw new OnceError('NOT_A_TRANSACTION', 'Await the first statement on tx before you pass it a query object')
  }

  /** A driver without pipelining must not queue behind BEGIN. */
  #afterGate(gate: Promise<PgResult>, args: readonly unknown[], send: () => unknown): Promise<unknown> {
    return gate.then(
      () => (this.#phase === 'ended' ? refusedQuery(args) : send()),
      (error: unknown) => refusedQuery(args, error),
    )
  }

  /** The gate and the work's first statement leave in one packet. */
  #behindGate(send: () => unknown): unknown {
    const stream = this.#own.port?.stream
    stream?.cork()
    try {
      this.#begin(true)
      return send()
    } finally {
      stream?.uncork()
    }
  }

  /** What a statement of the work came to; null or undefined = no error. */
  #note(error: unknown): void {
    if (error === null || error === undefined) this.#conflict = undefined
    else if (classify(error) === 'retry') this.#conflict = error
  }

  /** The answer to a statement, told to us as well when it is a promise. */
  #noted(answer: unknown): unknown {
    return answer instanceof Promise ? observed(answer, (error) => this.#note(error)) : answer
  }

  /** The statement, told to us as well when it answers to a callback. */
  #noting(args: unknown[]): unknown[] {
    const callback: unknown = args.at(-1)
    if (typeof callback !== 'function') return args
    const noting = (error: unknown, ...rest: unknown[]) => {
      this.#note(error)
      return Reflect.apply(callback, undefined, [error, ...rest]) as unknown
    }
    return [...args.slice(0, -1), noting]
  }

  #handle(): C {
    const run: unknown = Reflect.get(this.#client, 'query')
    if (typeof run !== 'function') throw new TypeError('the pool gave a client without a query method')
    const query = (...given: unknown[]): unknown => {
      const args = this.#noting(given)
      if (this.#phase === 'ended' || this.#answerOfGate.refusedBy !== undefined) return refusedQuery(args)
      const control = controlOf(args)
      if (control !== undefined) return refused(args, control)
      this.#statements += 1
      this.written.note(textOf(args))
      const send = (): unknown => Reflect.apply(run, this.#client, args)
      if (!this.#sent) return this.#first(args, send)
      return this.#noted(this.#answerOfGate.passed === undefined ? this.#beforeDecision(args, send) : send())
    }
    return new Proxy(this.#client, new HandleTraps(query, this))
  }
}

function lateAnswer(ms: number): Error {
  return new Error(`no answer within ${ms} ms`)
}
