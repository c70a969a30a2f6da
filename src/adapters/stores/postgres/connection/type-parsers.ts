/**
 * The type parsers for the answers to our statements. The application may have given others to its pool.
 *
 * Statements return instants and durations as `numeric` milliseconds. The text of a timestamp depends on `datestyle`, and
 * `extra_float_digits` can round a `float8` to one digit.
 *
 * @module
 */

import type { PgStatement } from './driver-types.ts'

/** The statement, with answers that are read as ours. */
export function owned(statement: PgStatement): PgStatement {
  const read: PgStatement & { readonly types: object } = { ...statement, types: OWN_TYPES }
  return read
}

export function ownParser(oid: number): (text: string) => unknown {
  return PARSERS.get(oid) ?? asText
}

const OWN_TYPES = { getTypeParser: ownParser }

/** By the server's number of the type; every other one stays text. */
const PARSERS: ReadonlyMap<number, (text: string) => unknown> = new Map<number, (text: string) => unknown>([
  [16, (text) => text === 't'],
  [17, asBytes],
  [21, Number],
  [23, Number],
  [114, (text) => JSON.parse(text) as unknown],
  [1007, (text) => text.slice(1, -1).split(',').filter(Boolean).map(Number)],
  [1700, Number],
  [3802, (text) => JSON.parse(text) as unknown],
])

function asText(text: string): string {
  return text
}

/** `bytea_output` is the session's: hexadecimal, or text with octal escapes. */
export function asBytes(text: string): Buffer {
  if (text.startsWith('\\x')) return Buffer.from(text.slice(2), 'hex')
  const unescaped = text.replace(/\\(\\|[0-7]{3})/g, (_, code: string) =>
    code === '\\' ? code : String.fromCharCode(Number.parseInt(code, 8)),
  )
  return Buffer.from(unescaped, 'latin1')
}
