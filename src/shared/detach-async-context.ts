/**
 * Detaching the async context: a loop or timer that serves many requests must not keep the async context of the one that started it.
 * That holds for every AsyncLocalStorage, also for the application's tenant, logger or trace.
 *
 * @module
 */

import { AsyncResource } from 'node:async_hooks'
import { processWide } from './process-wide.ts'

class Scope extends AsyncResource {
  constructor() {
    super('effectively-once')
  }

  /** Without this method, Jest's `--detectOpenHandles` lists the resource in the user's tests. */
  hasRef(): boolean {
    return false
  }
}

/**
 * Node.js has no public way to an empty context, and a request may be the first to import the package. So this scope drops the frame
 * that it has captured. On a runtime without that member, it keeps the context of the import.
 */
const empty = /* @__PURE__ */ processWide('context at import', () => {
  const scope = new Scope()
  const frame = Object.getOwnPropertySymbols(scope).find(({ description }) => description === 'context_frame')
  return frame === undefined ? scope : Object.assign(scope, { [frame]: undefined })
})

/** The tracers of `openTelemetry`. The active trace is process-wide, so the first one serves every `once`. */
export const loopWrappers: { untraced<T>(call: () => T): T }[] = /* @__PURE__ */ processWide('loop wrappers', () => [])

export function detached<T>(call: () => T): T {
  return within(empty, () => untraced(call))
}

/** Keeps `call` and its timers out of every trace. Otherwise an instrumented driver would make a span for each poll. */
export function untraced<T>(call: () => T): T {
  const wrapper = loopWrappers[0]
  return wrapper === undefined ? call() : wrapper.untraced(call)
}

/** Returns a function that makes calls in the context of this moment. */
export function keptContext(): <T>(call: () => T) => T {
  const kept = new Scope()
  return (call) => within(kept, call)
}

function within<T>(scope: Scope, call: () => T): T {
  // A new resource for each call, because with `--no-async-context-frame`, `run` and `enterWith` write their store into the current one.
  return scope.runInAsyncScope(() => new Scope()).runInAsyncScope(call)
}
