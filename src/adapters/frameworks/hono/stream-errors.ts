/**
 * Stream errors: `stream`, `streamText` and `streamSSE` of Hono catch the error of their callback, and end the body as if it were
 * complete. Here that error reaches the body again.
 *
 * Each helper awaits its callback and then calls `c.newResponse`, in one tick. So the callback's promise is the one that was awaited
 * last, which a promise hook shows. The hook is on only while a guarded handler has no response yet.
 *
 * @module
 */

import type { promiseHooks } from 'node:v8'
import { inOwnWords } from '../../../shared/error-name.ts'

type NewResponse = (...given: unknown[]) => unknown

const NO_HOOKS =
  "Hono's helpers for streams hide the errors of their callback on this runtime. Return new Response(readableStream) instead"

let hooks: typeof promiseHooks | null | undefined
let stopHook: (() => void) | undefined
let watchers = 0
let awaitedLast: Promise<unknown> | undefined

/** Runs the handler. */
export function showingStreamErrors(context: object, next: () => Promise<void>): Promise<void> {
  const newResponse = Reflect.get(context, 'newResponse') as NewResponse
  const value: NewResponse = (...given) =>
    given.length === 1 && given[0] instanceof ReadableStream ? newResponse(withError(given[0])) : newResponse(...given)
  Reflect.defineProperty(context, 'newResponse', { value, configurable: true, writable: true })
  hooks = hooks === undefined ? workingHooks() : hooks
  if (hooks === null) return next()
  if (watchers++ === 0) stopHook = watch(hooks)
  return next().finally(() => {
    if (--watchers === 0) stopHook?.()
  })
}

function withError(body: ReadableStream): ReadableStream {
  if (hooks === null) throw inOwnWords(new TypeError(NO_HOOKS))
  const callback = awaitedLast
  return body.pipeThrough(new TransformStream({ flush: async () => void (await callback) }))
}

function watch(own: typeof promiseHooks): () => void {
  return own.createHook({
    init(_promise, awaited) {
      awaitedLast = awaited
    },
    before() {
      awaitedLast = undefined
    },
  }) as () => void
}

/** Workers, Bun and Deno have these functions, but they throw or do nothing. */
function workingHooks(): typeof promiseHooks | null {
  try {
    const own = process.getBuiltinModule('node:v8').promiseHooks
    const stop = watch(own)
    const probe = Promise.resolve()
    void probe.then(() => {})
    stop()
    return awaitedLast === probe ? own : null
  } catch {
    return null
  }
}
