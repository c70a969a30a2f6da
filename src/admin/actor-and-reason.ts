/**
 * Actor and reason: every repair by an operator or a script needs an actor and a reason. (I16)
 *
 * @module
 */

import type { Act, VersionedAct } from '../contracts/store/admin-act.ts'

/** An act's answer in words: what happens next and how to undo the act, or why it was refused. */
export interface ActNotice {
  /** The message that the notice is about, if the act takes several. */
  readonly id?: string | undefined
  readonly answer: string
  /** A few lines for a person. The wording may improve. */
  readonly message: string
}

export interface ActOptions extends Act {
  /** Gets the notice before the act returns. Without it, an act that can achieve nothing is reported as a warning. */
  readonly onNotice?: ((notice: ActNotice) => unknown) | undefined
}

/** The options of an act on one operation. */
export interface VersionedActOptions extends ActOptions, VersionedAct {}

/** The options of an act that has a dry run. */
export interface DryRunOptions extends ActOptions {
  /** Returns the answer as far as it is known beforehand, and changes nothing. Default false. */
  readonly dryRun?: boolean | undefined
}

const TEXT_MAX = 1_000

/** @throws {TypeError} An act without an actor or a reason, or with text that a database cannot store. */
export function checkAct(act: ActOptions): void {
  if (act?.onNotice !== undefined && typeof act.onNotice !== 'function')
    throw new TypeError('onNotice takes a function')
  for (const name of ['actor', 'reason'] as const) {
    const text: unknown = act?.[name]
    if (typeof text !== 'string' || text === '' || text.length > TEXT_MAX) {
      throw new TypeError(`${name} is required: 1 to ${TEXT_MAX} characters for the audit log`)
    }
    // PostgreSQL rejects U+0000, and UTF-8 cannot encode lone surrogates.
    if (/\0|\p{Cs}/u.test(text)) throw new TypeError(`${name} must be text without U+0000 and lone surrogates`)
  }
}

/** An optional flag of an act; false by default. */
export function flagOf(name: string, value: unknown = false): boolean {
  if (typeof value !== 'boolean') throw new TypeError(`${name} takes true or false`)
  return value
}
