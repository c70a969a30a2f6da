/**
 * Drain and stop options: checks the arguments of `drain` and `stop`.
 *
 * @module
 */

import { describe, refuseUnknownOptions, signalOption } from './options.ts'

/**
 * Options of a wait: an AbortSignal alone stands for `{ signal }`, so that a bound is never ignored silently.
 *
 * @throws {TypeError} Neither options nor a signal, an unknown option, or an invalid signal.
 */
export function waitOptions<O extends { readonly signal?: AbortSignal | undefined }>(
  where: string,
  given: O | AbortSignal | undefined,
  known: readonly string[],
): Partial<O> & { readonly signal?: AbortSignal | undefined } {
  if (given === undefined) return {}
  if (given instanceof AbortSignal) return { signal: given } as Partial<O>
  refuseUnknownOptions(where, given, known)
  signalOption(`${where}: signal`, given.signal)
  return given
}

/**
 * Refuses a signal or options given to a call that takes none, because they would be ignored. Other values are let
 * through, since a listener is called with the arguments of its event: `process.once('SIGTERM', stop)`.
 *
 * @param instead - How to bound the call.
 */
export function refuseBound(where: string, given: readonly unknown[], instead: string): void {
  const [first] = given
  if (typeof first !== 'object' || first === null) return
  const what = first instanceof AbortSignal ? 'an AbortSignal' : describe(first)
  throw new TypeError(`${where} takes no arguments, got ${what}; ${instead}`)
}
