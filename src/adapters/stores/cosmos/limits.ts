/**
 * The limits of the service: https://learn.microsoft.com/azure/cosmos-db/concepts-limits
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'

export const WRITES_MAX = 100
/** A little below 2 MiB, so that the relay's copy of a message still fits beside its bookkeeping. */
export const BATCH_BYTES_MAX = 2_000_000
export const PATCHES_MAX = 10
export const ID_BYTES_MAX = 1_023
export const PARTITION_BYTES_MAX = { small: 101, large: 2_048 } as const

/** The service refuses `/` and `\`. An id with one of the others can be written, but not read by its URL. */
const NOT_IN_ID = /[/\\?#\p{Cc}]|\s$|^\.\.?$/u

/** Why no document can have this id; undefined if one can. */
export function idFault(id: unknown): string | undefined {
  if (typeof id !== 'string' || id === '') return 'an id is a non-empty string'
  if (Buffer.byteLength(id) > ID_BYTES_MAX) return `an id has at most ${ID_BYTES_MAX} bytes`
  if (!NOT_IN_ID.test(id) && id.isWellFormed()) return undefined
  return 'an id has no /, \\, ?, #, control character or space at its end, and is not . or ..'
}

/** The size in a request. The client escapes two characters that JSON allows. */
export function bytesIn(value: unknown): number {
  const text = JSON.stringify(value)
  return Buffer.byteLength(text) + 3 * (text.match(/[\u2028\u2029]/g)?.length ?? 0)
}

/** The message must not quote data, because it is stored with a failed message. */
export function refusal(message: string): TypeError {
  return inOwnWords(new TypeError(message))
}
