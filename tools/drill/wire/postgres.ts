/**
 * PostgreSQL: statements and their answers, read off one connection (protocol 3.0).
 *
 * A step is a Query or an Execute. Parse, Bind and Describe are held back with their Execute, so that no part of a step
 * reaches the server before the decision, even in a pipeline. An answer ends at ReadyForQuery, or at CommandComplete if
 * more steps follow before the Sync.
 *
 * @module
 */

import type { Codec, Piece, Step } from './codec.ts'
import { lasts, ownName, statementLabel } from './statement.ts'
import { boundValues, statementFacts } from './statement-facts.ts'

/** A guarded pool adds this question to a savepoint from time to time, and a step must be the same in every run. */
const CATALOG = /; \/\* effectively-once:guarded\.catalog \*\/[\s\S]*/
const SSL_REQUEST = 80_877_103
const GSS_REQUEST = 80_877_104
const CANCEL_REQUEST = 80_877_102

/** An answer that the server still owes. */
interface Owed {
  readonly kind: 'query' | 'execute' | 'sync'
  readonly step?: Step | undefined
  readonly text: string
  readonly tags: string[]
  failed?: string | undefined
  /** Messages of the server that the client must not see: it did not ask this. */
  readonly hide?: string | undefined
}

/**
 * @param database - The database of this run. It replaces the one that the client names.
 */
export function postgresCodec(database: string): Codec {
  let toServer: Buffer = Buffer.alloc(0)
  let toClient: Buffer = Buffer.alloc(0)
  let started = false
  let dropping = false
  let status = 'I'
  let group: Buffer[] = []
  let held: Buffer[] = []
  const texts = new Map<string, string>()
  const portals = new Map<string, string>()
  const bound = new Map<string, readonly string[]>()
  const owed: Owed[] = []
  const connection = Symbol('connection')

  const send = (message: Buffer): Buffer => {
    const bytes = Buffer.concat([...group, message])
    group = []
    return bytes
  }
  const owe = (kind: Owed['kind'], text = '', step?: Step, hide?: string): void => {
    owed.push({ kind, text, step, tags: [], hide })
  }
  const stepOf = (text: string, parameters?: readonly string[]): Step => ({
    kind: 'sql',
    label: statementLabel(text),
    ownName: ownName(text),
    connection,
    facts: statementFacts(text, parameters),
  })

  function* clientMessage(type: string, message: Buffer, body: Buffer): Generator<Piece> {
    if (dropping) {
      // After an error the server skips messages up to the Sync. The refusal was a Query, which has its own
      // ReadyForQuery.
      if (type === 'S') dropping = false
      return
    }
    const [first = '', second = ''] = body.toString('utf8').split('\0', 2)
    switch (type) {
      case 'P':
        texts.set(first, second)
        group.push(message)
        return
      case 'B':
        portals.set(first, texts.get(second) ?? '')
        bound.set(first, boundValues(body))
        group.push(message)
        return
      case 'D':
      case 'C':
        group.push(message)
        return
      case 'Q': {
        const step = stepOf(first.replace(CATALOG, ''))
        const bytes = send(message)
        owe('query', first, step)
        yield { bytes, asks: step }
        return
      }
      case 'E': {
        const text = portals.get(first) ?? ''
        const step = stepOf(text, bound.get(first))
        const bytes = send(message)
        owe('execute', text, step)
        yield { bytes, asks: step }
        return
      }
      case 'S':
        owe('sync')
        yield { bytes: send(message) }
        return
      default:
        yield { bytes: send(message) }
    }
  }

  /** Completes the answer to the oldest step. Before its Sync, nothing of the step is committed. */
  function finish({ step, text, failed, tags }: Owed, synced: boolean): Piece | undefined {
    const bytes = Buffer.concat(held)
    held = []
    if (step === undefined) return bytes.length === 0 ? undefined : { bytes }
    const inTransaction = !synced || status !== 'I'
    const durable = failed === undefined && !inTransaction && tags.some((tag) => lasts(tag, text))
    const shown = CATALOG.test(text) ? tags.slice(0, -1) : tags
    step.answer = { text: failed ?? shown.join(', '), failed: failed !== undefined, durable, inTransaction }
    return { bytes, answers: step }
  }

  function* serverMessage(type: string, message: Buffer, body: Buffer): Generator<Piece> {
    const [head] = owed
    if (head?.hide?.includes(type) !== true) held.push(message)
    if (type === 'E' && head !== undefined) head.failed = errorCode(body)
    if (type === 'C') head?.tags.push(body.toString('utf8', 0, body.length - 1))
    if (type === 'Z') status = String.fromCharCode(body[0] ?? 73)
    if (head === undefined) {
      yield { bytes: Buffer.concat(held) }
      held = []
      return
    }
    if (type === 'Z') {
      // Everything up to the Query or the Sync that this answers.
      for (;;) {
        const entry = owed.shift()
        if (entry === undefined) break
        if (head.failed !== undefined && entry !== head && entry.step !== undefined) entry.failed = 'skipped'
        const piece = finish(entry, true)
        if (piece !== undefined) yield piece
        if (entry.kind !== 'execute') break
      }
    } else if (head.kind === 'execute' && (type === 'C' || type === 'I' || type === 's') && owed[1]?.kind !== 'sync') {
      owed.shift()
      const piece = finish(head, false)
      if (piece !== undefined) yield piece
    } else if (type === 'G' || type === 'W' || type === 'H') {
      yield { bytes: Buffer.concat(held) }
      held = []
    } else if (head.kind === 'sync' && type !== 'E') {
      yield { bytes: Buffer.concat(held) }
      held = []
    }
  }

  return {
    *fromClient(bytes) {
      toServer = toServer.length === 0 ? bytes : Buffer.concat([toServer, bytes])
      for (;;) {
        const header = started ? 5 : 4
        if (toServer.length < header) break
        const length = toServer.readInt32BE(header - 4) + header - 4
        if (toServer.length < length) break
        const message = toServer.subarray(0, length)
        toServer = toServer.subarray(length)
        if (started) {
          yield* clientMessage(String.fromCharCode(message[0] ?? 0), message, message.subarray(5))
        } else {
          const code = message.readInt32BE(4)
          started = code !== SSL_REQUEST && code !== GSS_REQUEST
          yield { bytes: !started || code === CANCEL_REQUEST ? message : startup(message, database) }
        }
      }
    },
    *fromServer(bytes) {
      // The server answers a request for encryption with one byte.
      if (!started) {
        yield { bytes }
        return
      }
      toClient = toClient.length === 0 ? bytes : Buffer.concat([toClient, bytes])
      while (toClient.length >= 5) {
        const length = toClient.readInt32BE(1) + 1
        if (toClient.length < length) break
        const message = toClient.subarray(0, length)
        toClient = toClient.subarray(length)
        yield* serverMessage(String.fromCharCode(message[0] ?? 0), message, message.subarray(5))
      }
    },
    refuse(step, sqlState) {
      const entry = owed.findLast((owing) => owing.step === step)
      if (entry !== undefined) owed.splice(owed.indexOf(entry), 1)
      dropping = entry?.kind === 'execute'
      const raise = query(
        `do $$ begin raise exception using errcode = '${sqlState}', message = '${REASONS[sqlState] ?? 'refused'}'; end $$`,
      )
      if (step.label !== 'COMMIT') {
        owe('query', '', step)
        return raise
      }
      // A failed COMMIT ends the transaction.
      owed.push(
        { kind: 'query', text: '', tags: [], hide: 'Z' },
        { kind: 'query', text: '', tags: [], hide: 'C', step, failed: sqlState },
      )
      return Buffer.concat([raise, query('rollback')])
    },
  }
}

const REASONS: Readonly<Record<string, string>> = {
  '40001': 'could not serialize access due to concurrent update',
  '40P01': 'deadlock detected',
}

function query(text: string): Buffer {
  const body = Buffer.from(`${text}\0`)
  const head = Buffer.alloc(5)
  head.write('Q')
  head.writeInt32BE(body.length + 4, 1)
  return Buffer.concat([head, body])
}

/** The same start-up message for another database. */
function startup(message: Buffer, database: string): Buffer {
  const words = message.toString('utf8', 8).split('\0')
  const at = words.findIndex((word, index) => index % 2 === 0 && word === 'database')
  if (at >= 0) words[at + 1] = database
  else words.unshift('database', database)
  const body = Buffer.from(words.join('\0'))
  const head = Buffer.alloc(8)
  head.writeInt32BE(body.length + 8)
  message.copy(head, 4, 4, 8)
  return Buffer.concat([head, body])
}

/** SQLSTATE of an ErrorResponse. */
function errorCode(body: Buffer): string {
  const field = body
    .toString('utf8')
    .split('\0')
    .find((text) => text.startsWith('C'))
  return field?.slice(1) ?? 'error'
}
