/**
 * A listener for `unhandledRejection` would silence all other rejections, and would not stop the application's own listener from
 * exiting. So `process.emit` is wrapped.
 *
 * @module
 */

import { processWide } from '../shared/process-wide.ts'

const installed = /* @__PURE__ */ processWide('wrapper of process.emit', (): { emit?: unknown } => ({}))

/**
 * Hides an unhandled error from Node.js and from all listeners if `takes` returns true for it.
 *
 * Call it before each such error: a library such as signal-exit may have restored the method that it had found.
 */
export function interceptUnhandled(takes: (error: unknown) => boolean): void {
  const emit = Reflect.get(process, 'emit') as (...given: unknown[]) => boolean
  if (emit === installed.emit) return
  Reflect.set(process, 'emit', function (this: unknown, ...given: unknown[]) {
    const isUnhandled = given[0] === 'unhandledRejection' || given[0] === 'uncaughtException'
    return (isUnhandled && takes(given[1])) || Reflect.apply(emit, this, given)
  })
  installed.emit = Reflect.get(process, 'emit')
}
