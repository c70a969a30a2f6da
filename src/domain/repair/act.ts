/**
 * Act: every repair by an operator or a script needs an actor and a reason. (I16)
 *
 * @module
 */

import type { Act } from '../../contracts/store/act.ts'

const TEXT_MAX = 1_000

/** @throws {TypeError} An act without an actor or a reason, or with text that a database cannot store. */
export function checkAct(act: Act): void {
  for (const name of ['actor', 'reason'] as const) {
    const text: unknown = act?.[name]
    if (typeof text !== 'string' || text === '' || text.length > TEXT_MAX) {
      throw new TypeError(`${name} is required: 1 to ${TEXT_MAX} characters for the audit log`)
    }
    // PostgreSQL rejects U+0000, and UTF-8 cannot encode lone surrogates.
    if (/\0|\p{Cs}/u.test(text)) throw new TypeError(`${name} must be text without U+0000 and lone surrogates`)
  }
}
