/**
 * Listener: calls a callback of the application and ignores its errors.
 *
 * @module
 */

/** Calls `listener` with `event`. Errors are ignored, also those of an async listener, which would crash the process. */
export function tell<E>(listener: ((event: E) => unknown) | undefined, event: E): void {
  try {
    const answer = listener?.(event)
    if (answer instanceof Promise) answer.catch(() => {})
  } catch {
    // A failing listener must not stop the caller.
  }
}
