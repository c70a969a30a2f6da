/**
 * Join check: verifies that a library still takes its connections from the methods that `joinPool` has replaced.
 *
 * A release may keep such a method and no longer call it, and its writes would then commit by themselves. So the library is given
 * harmless calls, for which the replaced method fails. With a library that fits, nothing is sent and no connection is opened.
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { PlainPool } from '../guarded/plain-pool.ts'

interface JoinCheck {
  hasAsked: boolean
  /** A socket that the library has opened keeps the context. */
  isOver: boolean
}

const joinChecks = /* @__PURE__ */ new AsyncLocalStorage<JoinCheck>()

/** If a call succeeds without the replaced method, no further work starts on the pool. A failure proves nothing: the application may have closed the library. */
export function startJoinCheck(library: string, plain: PlainPool, ...calls: readonly (() => unknown)[]): void {
  for (const call of calls) void run(library, plain, call)
}

/** Called by each replaced method. */
export function failInJoinCheck(): void {
  const joinCheck = joinChecks.getStore()
  if (joinCheck === undefined || joinCheck.isOver) return
  joinCheck.hasAsked = true
  throw new Error('joinPool() has checked this library; the call was not sent, as intended')
}

async function run(library: string, plain: PlainPool, call: () => unknown): Promise<void> {
  const joinCheck: JoinCheck = { hasAsked: false, isOver: false }
  const [{ status }] = await Promise.allSettled([joinChecks.run(joinCheck, async () => await call())])
  joinCheck.isOver = true
  if (!joinCheck.hasAsked && status === 'fulfilled') plain.bypassedBy = library
}
