/**
 * Lost window: the time whose commits a restored database lacks. Each call of an operation that may have run then is in doubt.
 *
 * Such an operation has the window as a memo.
 *
 * @module
 */

/** Milliseconds since 1970, by the store's clock. */
export interface LostWindow {
  readonly fromMs: number
  readonly toMs: number
  /** The job may have had another id in the window, as its event or its parent's start has changed. Its provider keys were then other ones too. */
  readonly hadOtherId?: boolean
  /** No process has reported the job, but it was due. Only its calls that move money without a key are in doubt. */
  readonly onlyMoney?: true
}

/** The name of the memo. Handlers cannot use it. Its result is the `LostWindow`, and is never encrypted. */
export const RESTORED_STEP = '#restored'

/** Its `resultVersion`. */
export const RESTORED_VERSION = 2_006

/** A sleep that has ended. */
export interface Slept {
  readonly name: string
  /** The age of the job at its end, milliseconds. */
  readonly untilAgeMs: number
}
