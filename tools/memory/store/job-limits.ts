/**
 * The pauses and limits of kinds in memory.
 *
 * @module
 */

import { type ClaimLimit, type KindControls, TURN_TAKEN_MS } from '../../../src/contracts/store/job/limits.ts'
import { type Allowance, allowance, nextTurnInMs } from '../../../src/contracts/store/rules/job-limits.ts'
import { type ControlRow, controlRow, controlTable, pauseOf } from './controls.ts'
import type { JobTable } from './job-table.ts'

const OPEN: Allowance = { room: Number.POSITIVE_INFINITY, opensInMs: 0 }

export class MemoryLimits implements KindControls {
  readonly #table: JobTable

  constructor(table: JobTable) {
    this.#table = table
  }

  async isPaused(name: string): Promise<boolean> {
    return this.hasPause(name)
  }

  async holdBack(name: string, forMs: number): Promise<void> {
    const row = this.#row(name)
    row.nextAtMs = Math.max(row.nextAtMs ?? 0, this.#table.now + forMs)
  }

  async limited(): ReturnType<KindControls['limited']> {
    return [...controlTable(this.#table.operations.database).values()]
      .filter(({ nextAtMs = 0 }) => nextAtMs > this.#table.now - TURN_TAKEN_MS)
      .map(({ name, versions = [] }) => ({ name, versions }))
  }

  hasPause(name: string | null | undefined): boolean {
    return typeof name === 'string' && pauseOf(this.#table.operations.database, 'kind', name) !== undefined
  }

  allowance(limit: ClaimLimit | undefined, nowMs: number): Allowance {
    if (limit === undefined) return OPEN
    const row = this.#row(limit.name)
    row.running = (row.running ?? []).filter((id) => this.#table.isHeld(this.#table.records.unfinished(id)))
    return allowance(limit, (row.nextAtMs ?? 0) - nowMs, row.running.length)
  }

  use(limit: ClaimLimit, id: string, nowMs: number): void {
    const row = this.#row(limit.name)
    row.nextAtMs = nowMs + nextTurnInMs(limit, (row.nextAtMs ?? 0) - nowMs, 1)
    row.running = limit.concurrency === undefined ? [] : [...(row.running ?? []), id]
    row.versions = limit.versions
  }

  #row(name: string): ControlRow {
    return controlRow(this.#table.operations.database, 'kind', name)
  }
}
