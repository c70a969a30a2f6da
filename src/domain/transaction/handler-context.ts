/**
 * Tells whether the caller is part of a handler with steps. A retry runs such a handler again from its top.
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { processWide } from '../../shared/process-wide.ts'

/** Timers keep their context after the handler has ended, and are then no part of it. */
interface Handler {
  hasEnded: boolean
  /** A handler that waits or has lost its lease may never end. */
  readonly lease: { readonly stopped: unknown }
}

const handlers = /* @__PURE__ */ processWide('handlers', () => new AsyncLocalStorage<Handler | undefined>())

export async function asHandler(lease: Handler['lease'], call: () => unknown): Promise<unknown> {
  const handler = { hasEnded: false, lease }
  try {
    return await handlers.run(handler, call)
  } finally {
    handler.hasEnded = true
  }
}

export function isInHandler(): boolean {
  const handler = handlers.getStore()
  return handler !== undefined && !handler.hasEnded && handler.lease.stopped === undefined
}

export function outsideHandler<T>(call: () => T): T {
  return handlers.getStore() === undefined ? call() : handlers.run(undefined, call)
}
