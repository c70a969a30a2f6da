/**
 * Bounded wait: a wait for a broker's client, which ends with its time limit or with its connection.
 *
 * @module
 */

/** Rejects with the signal's reason, or with the text `what` and the limit. It leaves no timer, and ignores a late rejection. */
export async function within<Value>(
  what: string,
  promise: Promise<Value>,
  ms: number,
  signal: AbortSignal,
): Promise<Value> {
  let timer: NodeJS.Timeout | undefined
  let abort = () => {}
  const ended = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} within ${ms} ms`)), ms)
    abort = () => reject(signal.reason as Error)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort)
  })
  try {
    return await Promise.race([promise, ended])
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', abort)
  }
}

/** The same for a request that takes a signal. The signal is aborted if the wait fails, which frees the request's socket. */
export async function requestWithin<Value>(
  ms: number,
  signal: AbortSignal,
  request: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  signal.throwIfAborted()
  const ending = new AbortController()
  try {
    return await within('no answer', request(ending.signal), ms, signal)
  } catch (error) {
    ending.abort()
    throw error
  }
}
