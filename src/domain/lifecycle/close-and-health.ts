/**
 * Makes `once.close` and `once.health`.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import type { Engine } from '../operation/engine.ts'
import { close } from './close.ts'
import { Health, type OnceHealth } from './health.ts'

export interface CloseOptions {
  /** When `close` gives up, milliseconds. Default 40_000, or 10_000 more than the longest `stopTimeoutMs`; 0 to 3_600_000. */
  readonly timeoutMs?: number | undefined
}

interface Lifecycle {
  close(options?: CloseOptions): Promise<void>
  health(): Promise<OnceHealth>
}

const TIMEOUT = { min: 0, max: 3_600_000, default: 0 }

/** @param checks - Planned checks, which would ask a pool that has ended. */
export function createLifecycle<Tx>(engine: Engine<Tx>, checks: readonly { end(): void }[]): Lifecycle {
  const { registry } = engine
  const health = new Health(engine)
  let closed: Promise<void> | undefined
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
      closed ??= detached(() => close(engine, timeoutMs).finally(() => engine.store.signOff?.()))
      await closed
    },
    health: () => health.read(),
  }
}
