/**
 * MySQL and MariaDB: a query, or the execution of a prepared statement, is a step. The first packet of the reply is its
 * answer. Login, pings and preparing are no steps. No byte is held back.
 *
 * @module
 */

import type { Answer, Codec, Step } from './codec.ts'
import { lasts, statementLabel } from './statement.ts'
import { statementFacts } from './statement-facts.ts'

/** The start of every label. */
export const MYSQL = 'MySQL '

const HEADER = 4
const QUERY = 0x03
const PREPARE = 0x16
const EXECUTE = 0x17
const BULK_EXECUTE = 0xfa
const OK = 0x00
const END = 0xfe
const ERROR = 0xff
const DEADLOCK = 1213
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
  let inTransaction = false
  const connection = Symbol('connection')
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
    if (command === PREPARE) asked = { text: respelled(body) }
    if (command !== QUERY && command !== EXECUTE && command !== BULK_EXECUTE) return undefined
    const known = command === QUERY || body.length < 4 ? undefined : prepared.get(body.readUInt32LE(0))
    const text = command === QUERY ? respelled(body) : (known ?? 'execute')
    asked = {
      text,
      step: { kind: 'socket', label: `${MYSQL}${statementLabel(text)}`, connection, facts: statementFacts(text) },
    }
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
      if (step !== undefined) step.answer = answerOf(bytes, text, inTransaction)
      else if (bytes[HEADER] === OK && bytes.length >= HEADER + 5) prepared.set(bytes.readUInt32LE(HEADER + 1), text)
      inTransaction = step?.answer?.inTransaction ?? inTransaction
      return yield { bytes, answers: step }
    },
  }
}

/** The statement in the spelling of PostgreSQL, as far as its label and its facts need that. */
function respelled(body: Buffer): string {
  let parameters = 0
  const respell = (found: string): string => {
    if (found !== '?') return `'${found.replaceAll(/['"]/g, '')}'`
    parameters += 1
    return `$${parameters}`
  }
  return (
    body
      .toString('utf8')
      // MySQL 8 puts two counters of query attributes first.
      .replace(/^[^ -~]+/, '')
      .replaceAll(/\\[\s\S]/g, '')
      // The packet may end inside of a text.
      .replaceAll(/'[^']*(?:'|$)|"[^"]*(?:"|$)|\?/g, respell)
      .replaceAll('`', '')
      .replace(/^\s*(?:insert\s+ignore|replace)\s+into\b/i, 'insert into')
  )
}

/** @param wasInTransaction - The state before the statement. Only an OK packet is read for a new one. */
function answerOf(packets: Buffer, text: string, wasInTransaction: boolean): Answer {
  const reply = packets.subarray(HEADER)
  const several = /;\s*\S/.test(text.replaceAll(/'[^']*'/g, ''))
  if (reply[0] === ERROR && reply.length >= 3) {
    const code = reply.readUInt16LE(1)
    const inTransaction = wasInTransaction && code !== DEADLOCK
    return { text: `error ${code}`, failed: true, durable: false, inTransaction }
  }
  const verb = /^\w*/.exec(statementLabel(text))?.[0].toUpperCase() ?? ''
  if (reply[0] !== OK) {
    const rows = rowsIn(packets)
    const durable = several || (!wasInTransaction && lasts(verb, text))
    return {
      text: rows === undefined ? 'rows' : `SELECT ${rows}`,
      failed: false,
      durable,
      inTransaction: wasInTransaction,
    }
  }
  // The number of changed rows and the last id come before the status.
  const status = 1 + lengthAt(reply, 1) + lengthAt(reply, 1 + lengthAt(reply, 1))
  const inTransaction = ((reply[status] ?? 0) & IN_TRANSACTION) !== 0
  const rows = lengthAt(reply, 1) === 1 ? reply[1] : 'many'
  return {
    text: /^(INSERT|UPDATE|DELETE)$/.test(verb) ? `${verb} ${rows}` : verb === 'ROLLBACK' ? verb : 'OK',
    failed: false,
    durable: several || (!inTransaction && lasts(`${verb} ${rows}`, text)),
    inTransaction,
  }
}

/** The rows of a result that came in one piece: a packet with the number of columns, one for each column, the rows. */
function rowsIn(packets: Buffer): number | undefined {
  const firstBytes: number[] = []
  for (let at = 0; at + HEADER < packets.length; at += HEADER + packets.readUIntLE(at, 3)) {
    firstBytes.push(packets[at + HEADER] ?? 0)
  }
  const rest = firstBytes.slice(1 + (firstBytes[0] ?? 0))
  return rest.at(-1) === END ? rest.filter((byte) => byte !== END).length : undefined
}

/** The size of the length-encoded integer at this place. */
const lengthAt = (bytes: Buffer, at: number): number => ({ 252: 3, 253: 4, 254: 9 })[bytes[at] ?? 0] ?? 1
