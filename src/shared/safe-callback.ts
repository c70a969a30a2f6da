/**
 * Safe callback: calls a callback of the application, whose errors must not stop the caller.
 *
 * @module
 */

import { describeError } from './error-name.ts'

/** Calls `listener` with `event`. Its errors go to `onFailure`, also those of an async listener, which would crash the process. */
export function callSafely<E>(
  listener: ((event: E) => unknown) | undefined,
  event: E,
  onFailure: (error: unknown) => void = () => {},
): void {
  try {
    const answer = listener?.(event)
    if (answer instanceof Promise) answer.catch(onFailure)
  } catch (error) {
    onFailure(error)
  }
}

/**
 * An `onFailure` for `callSafely` that reports the first error.
 *
 * @param name - Names the callback: `onEvent of once.worker`.
 */
export function failureOf(
  name: string,
  reporter: { report(code: string, message: string, about: string, facts: { error: unknown }): void },
): (error: unknown) => void {
  return (error) =>
    reporter.report('callback-failed', `The callback ${name} threw ${explained(error)}`, name, { error })
}

function explained(error: unknown): string {
  const next = 'Fix it: the work continues, and its further errors are not reported'
  try {
    return error instanceof TypeError && error.message.includes('serialize a BigInt')
      ? 'an error, because JSON cannot hold a bigint. Log { event } instead of { ...event }, or use String(event.fence)'
      : `${describeError(error)}. ${next}`
  } catch {
    return `an error that cannot be read. ${next}`
  }
}
