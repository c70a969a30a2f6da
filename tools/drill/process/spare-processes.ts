/**
 * Spare processes have loaded the drill file before a run needs them.
 *
 * Loading can take as long as a lease. Without a spare, a retry or a duplicate would arrive that much later, and might never
 * meet the lease of the first process.
 *
 * @module
 */

import { handled } from '../../../src/shared/unawaited.ts'
import { type HandlerProcess, type ProcessKind, spawnHandler } from './handler-process.ts'

export interface Spares {
  /** Returns the oldest spare and starts another. */
  take(): Promise<HandlerProcess>
  /** Starts no further spares, because the last runs have begun. */
  stopRefilling(): void
  close(): Promise<void>
}

export function spareProcesses(kind: ProcessKind, count: number): Spares {
  const spawn = (): Promise<HandlerProcess> => handled(spawnHandler(kind))
  const spares = Array.from({ length: count }, spawn)
  let refills = true
  return {
    take() {
      if (refills) spares.push(spawn())
      return spares.shift() ?? spawn()
    },
    stopRefilling() {
      refills = false
    },
    async close() {
      refills = false
      await Promise.allSettled(spares.splice(0).map(async (spare) => (await spare).close()))
    },
  }
}
