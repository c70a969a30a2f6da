/**
 * An async hook slows every promise of the process, so this one is on only while it has users.
 *
 * @module
 */

import { createHook, type HookCallbacks } from 'node:async_hooks'

export interface SharedHook {
  hold(): void
  release(): void
}

/** Null if the runtime has no working hooks. */
export function sharedHook(callbacks: HookCallbacks): SharedHook | null {
  if (!hasHooks()) return null
  const hook = createHook(callbacks)
  let users = 0
  return {
    hold() {
      if (users++ === 0) hook.enable()
    },
    release() {
      if (--users === 0) hook.disable()
    },
  }
}

/** In workerd `createHook` throws, or its hook is never called. Bun prints a warning, and Deno has only a part of the module. */
function hasHooks(): boolean {
  if ('Bun' in globalThis || 'Deno' in globalThis) return false
  try {
    let isCalled = false
    const probe = createHook({ init: () => void (isCalled = true) }).enable()
    void Promise.resolve()
    probe.disable()
    return isCalled
  } catch {
    return false
  }
}
