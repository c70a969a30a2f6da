/**
 * Error text: an error of a broker's client as one line for warnings and `health()`.
 *
 * @module
 */

import { isError } from '../../../shared/unknown-values.ts'

const LENGTH_MAX = 300

/** Leaves out the credentials of a URL or a connection string, which a client may quote. */
export function reasonOf(error: unknown): string {
  if (!isError(error)) return 'unknown error'
  // A host with several addresses fails with one error for each, and without a message of its own.
  if (error instanceof AggregateError && error.errors.length > 0) return reasonOf(error.errors.at(-1))
  const code = 'code' in error && typeof error.code === 'string' ? error.code : error.name
  const words = error.message
    .slice(0, 4 * LENGTH_MAX)
    .replace(/:\/\/\S*@/g, '://')
    .replace(/\b(SharedAccess(?:Key|Signature)|sig)=[^;&\s]*/gi, '$1=')
  return (words === '' ? code : words).replace(/\s+/g, ' ').slice(0, LENGTH_MAX)
}

/** An error of the caller's callback must not reach the broker's client, or keep other callbacks from running. */
export function callApart<Value>(callback: ((value: Value) => void) | undefined, value: Value): void {
  try {
    callback?.(value)
  } catch (error) {
    process.nextTick(() => {
      throw error
    })
  }
}
