import { promiseHooks } from 'node:v8'

/**
 * Resolves when the promise has settled and, if it is an unhandled rejection, Node.js has reported that. Unlike `then`
 * it handles nothing. To be called before the promise settles.
 */
export function settled(promise: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const stop = promiseHooks.onSettled((one) => {
      if (one !== promise) return
      stop()
      setImmediate(resolve)
    })
  })
}
