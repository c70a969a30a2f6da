/**
 * Unawaited statements: a failing statement that the work has not awaited must not crash the process. For a duplicate all
 * statements of the work fail, and that is expected.
 *
 * The rejection handler is attached only at the failure, after the error has got its stack: V8 extends a stack through
 * a promise to the awaiting code only if the promise has no other handler.
 *
 * @module
 */

/** The same answer, but its rejection never counts as unhandled. */
export function handled<T>(answer: Promise<T>): Promise<T> {
  answer.catch(() => {})
  return answer
}

/** The same answer. `seen` is called first, with null or the error. */
export function observed<T>(answer: Promise<T>, seen: (error: unknown) => void): Promise<T> {
  const told: Promise<T> = answer.then(
    (value) => {
      seen(null)
      return value
    },
    (error: unknown) => {
      seen(error)
      void handled(told)
      throw error
    },
  )
  return told
}
