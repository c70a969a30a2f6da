/**
 * MySQL and MariaDB: a query, or the execution of a prepared statement, is a step. The first packet of the reply is its
 * answer. Login, pings and preparing are no steps. No byte is held back.
 *
 * @module
 */

import type { Answer, Codec, Step } from './codec.ts'
import { lasts, statementLabel } from './statement.ts'

const HEADER = 4
const QUERY = 0x03
const PREPARE = 0x16
const EXECUTE = 0x17
const BULK_EXECUTE = 0xfa
const OK = 0x00
const ERROR = 0xff
/** Capabilities of the client after which its packets cannot be read: compression, TLS, and compression with zstd. */
const UNREADABLE = 0x20 | 0x800 | 0x400_0000
const IN_TRANSACTION = 0x01

/** The first packet of a server, for version 10 of the protocol. */
export const isMysqlGreeting = (bytes: Buffer): boolean =>
  bytes.length > HEADER && bytes.readUIntLE(0, 3) === bytes.length - HEADER && bytes[3] === 0 && bytes[HEADER] === 10

/** @param other - Takes over when the connection cannot be read any more. */
export function mysqlCodec(other: Codec): Codec {
  let state: 'login' | 'commands' | 'unreadable' = 'login'
  /** Bytes of the client's current packet that are still to come. */
  let missing = 0
  /** The command that waits for its reply. It has no step if it only prepares the statement. */
  let asked: { readonly text: string; readonly step?: Step } | undefined
  const prepared = new Map<number, string>()

  const isReadable = (packet: Buffer): boolean => {
    if (state === 'login') return packet.length >= HEADER + 4 && (packet.readUInt32LE(HEADER) & UNREADABLE) === 0
    // A second command before the reply would get the wrong answer.
    return packet.length > HEADER && (packet[3] !== 0 || asked === undefined)
  }
  const stepOf = (packet: Buffer): Step | undefined => {
    // Only the first packet of a command has the sequence number 0.
    const command = packet[3] === 0 ? packet[HEADER] : undefined
    const body = packet.subarray(HEADER + 1)
    if (command === PREPARE) asked = { text: plain(body) }
    if (command !== QUERY && command !== EXECUTE && command !== BULK_EXECUTE) return undefined
    const known = command === QUERY || body.length < 4 ? undefined : prepared.get(body.readUInt32LE(0))
    const text = command === QUERY ? plain(body) : (known ?? 'execute')
    asked = { text, step: { kind: 'socket', label: `MySQL ${statementLabel(text)}` } }
    return asked.step
  }

  return {
    *fromClient(bytes) {
      let rest = bytes
      while (rest.length > 0) {
        if (state !== 'unreadable' && missing === 0) state = isReadable(rest) ? 'commands' : 'unreadable'
        if (state === 'unreadable') return yield* other.fromClient(rest)
        const starts = missing === 0
        if (starts) missing = HEADER + rest.readUIntLE(0, 3)
        const part = rest.subarray(0, missing)
        rest = rest.subarray(part.length)
        missing -= part.length
        yield { bytes: part, asks: starts ? stepOf(part) : undefined }
      }
      return undefined
    },
    *fromServer(bytes) {
      if (asked === undefined) return state === 'unreadable' ? yield* other.fromServer(bytes) : yield { bytes }
      const { text, step } = asked
      asked = undefined
      if (step !== undefined) step.answer = answerOf(bytes.subarray(HEADER), text)
      else if (bytes[HEADER] === OK && bytes.length >= HEADER + 5) prepared.set(bytes.readUInt32LE(HEADER + 1), text)
      return yield { bytes, answers: step }
    },
  }
}

/** The statement without its texts and MySQL's own quoting, so that it can be named like one of PostgreSQL. */
function plain(body: Buffer): string {
  return (
    body
      .toString('utf8')
      // MySQL 8 puts two counters of query attributes first.
      .replace(/^[^ -~]+/, '')
      .replaceAll(/\\[\s\S]/g, '')
      .replaceAll(/'[^']*(?:'|$)|"[^"]*(?:"|$)/g, '?')
      .replaceAll('`', '')
      .replace(/^\s*(?:insert\s+ignore|replace)\s+into\b/i, 'insert into')
  )
}

function answerOf(reply: Buffer, text: string): Answer {
  if (reply[0] === ERROR && reply.length >= 3) {
    return { text: `error ${reply.readUInt16LE(1)}`, failed: true, durable: false, inTransaction: false }
  }
  const verb = /^\w*/.exec(statementLabel(text))?.[0].toUpperCase() ?? ''
  const several = /;\s*\S/.test(text)
  if (reply[0] !== OK) {
    return { text: 'rows', failed: false, durable: several || lasts(verb, text), inTransaction: false }
  }
  // The number of changed rows and the last id come before the status.
  const status = 1 + lengthAt(reply, 1) + lengthAt(reply, 1 + lengthAt(reply, 1))
  const inTransaction = ((reply[status] ?? 0) & IN_TRANSACTION) !== 0
  const rows = lengthAt(reply, 1) === 1 ? reply[1] : 'many'
  return {
    text: /^(INSERT|UPDATE|DELETE)$/.test(verb) ? `${verb} ${rows}` : 'OK',
    failed: false,
    durable: several || (!inTransaction && lasts(`${verb} ${rows}`, text)),
    inTransaction,
  }
}

/** The size of the length-encoded integer at this place. */
const lengthAt = (bytes: Buffer, at: number): number => ({ 252: 3, 253: 4, 254: 9 })[bytes[at] ?? 0] ?? 1
