/**
 * Makes `once.close` and `once.health`. Their code is loaded at its first use.
 *
 * @module
 */

import { FirstUse } from '../../shared/first-use.ts'
import { integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import type { Engine } from '../operation/engine.ts'
import { inBackground } from '../transaction/running.ts'
import type { OnceHealth } from './health.ts'

export interface CloseOptions {
  /** When `close` gives up, milliseconds. Default 40_000, or 10_000 more than the longest `stopTimeoutMs`; 0 to 3_600_000. */
  readonly timeoutMs?: number | undefined
}

interface Lifecycle {
  close(options?: CloseOptions): Promise<void>
  health(): Promise<OnceHealth>
}

const TIMEOUT = { min: 0, max: 3_600_000, default: 0 }

const closer = /* @__PURE__ */ new FirstUse(() => import('./close.ts'))

/** @param checks - Planned checks, which would ask a pool that has ended. */
export function createLifecycle<Tx>(engine: Engine<Tx>, checks: readonly { end(): void }[]): Lifecycle {
  const { registry } = engine
  const health = new FirstUse(async () => new (await import('./health.ts')).Health(engine))
  let closed: Promise<void> | undefined
  // A deploy may replace the files of the package before it stops this process.
  registry.onFirstLoop(() => closer.get())
  return {
    async close(given = {}) {
      // `process.once('SIGTERM', once.close)` passes the name of the signal.
      const options: CloseOptions = typeof given === 'string' ? {} : given
      refuseUnknownOptions('once.close', options, ['timeoutMs'])
      const timeoutMs =
        options.timeoutMs === undefined ? undefined : integerOption('timeoutMs', options.timeoutMs, TIMEOUT)
      registry.beginClose()
      engine.tables.checked = true
      for (const check of checks) check.end()
      closed ??= inBackground(async () => await (await closer.get()).close(engine, timeoutMs))
      await closed
    },
    health: () =>
      health.get().then(
        (loaded) => loaded.read(),
        () => ({ ready: false, reason: 'NOT_LOADED', parts: [] }),
      ),
  }
}
