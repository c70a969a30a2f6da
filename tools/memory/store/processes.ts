/**
 * The rows of processes in memory.
 *
 * @module
 */

import type { ProcessStore } from '../../../src/contracts/store/process-rows.ts'
import type { MemoryDatabase } from './database.ts'

export function memoryProcesses(database: MemoryDatabase): ProcessStore {
  /** Newest first. */
  let rows: { readonly id: string; readonly atMs: number; readonly sample: string }[] = []
  const since = (periodMs: number) => rows.filter(({ atMs }) => atMs > database.now() - periodMs)
  const aged = (periodMs: number) => since(periodMs).map((row) => ({ ...row, ageMs: database.now() - row.atMs }))
  return {
    async write(id, sample, keepMs, aheadMs = 0) {
      const atMs = database.now() + aheadMs
      const kept = since(keepMs).filter((row) => row.id !== id || row.atMs <= database.now())
      rows = [{ id, atMs, sample }, ...kept]
      return atMs
    },
    read: async (periodMs, limit) =>
      aged(periodMs)
        .filter(({ ageMs }) => periodMs === 0 || ageMs >= 0)
        .slice(0, limit),
    ends: async (periodMs) => aged(periodMs),
  }
}
