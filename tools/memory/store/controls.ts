/**
 * Controls in memory.
 *
 * @module
 */

import type { Act } from '../../../src/contracts/store/admin-act.ts'
import type { HoldCause } from '../../../src/contracts/store/job/limits.ts'
import type { TenantLimit } from '../../../src/contracts/store/job/tenant-limits.ts'
import type { ControlPart, ControlStore } from '../../../src/contracts/store/pauses-and-limits.ts'
import type { MemoryDatabase } from './database.ts'
import type { Audit } from './unaccounted.ts'

export interface ControlRow {
  readonly part: ControlPart
  readonly name: string
  pause?: (Act & { readonly atMs: number; readonly untilMs: number }) | undefined
  /** The use of a kind's limit. */
  nextAtMs?: number
  running?: readonly string[]
  versions?: readonly number[]
  perScope?: number | undefined
  everyMs?: number | undefined
  scopeEveryMs?: number | undefined
  lastScope?: string
  notes?: Set<string>
  /** By scope. */
  tenants?: Map<string, TenantLimit>
  turnsAtMs?: Map<string, number>
  /** Of the kind's last claim with a shared limit. `sinceMs` is that of its `Share`, if the claim had a slot but no turn. */
  share?: { readonly limit: string; readonly atMs: number; readonly sinceMs: number | undefined }
  /** By scope, and under the empty text for the whole kind. */
  holds?: Map<string, HoldCause & { readonly untilMs: number }>
}

const tables = new WeakMap<MemoryDatabase, Map<string, ControlRow>>()

export function controlTable(database: MemoryDatabase): Map<string, ControlRow> {
  const table = tables.get(database) ?? new Map<string, ControlRow>()
  tables.set(database, table)
  return table
}

/** Adds the row if it is missing. */
export function controlRow(database: MemoryDatabase, part: ControlPart, name: string): ControlRow {
  const table = controlTable(database)
  const row = table.get(`${part} ${name}`) ?? { part, name }
  table.set(`${part} ${name}`, row)
  return row
}

/** Undefined if no pause is stored, or if the pause has ended. */
export function pauseOf(database: MemoryDatabase, part: ControlPart, name: string): ControlRow['pause'] {
  const pause = controlTable(database).get(`${part} ${name}`)?.pause
  return pause !== undefined && pause.untilMs > database.now() ? pause : undefined
}

export function ageHolds(database: MemoryDatabase, ms: number): void {
  for (const row of controlTable(database).values()) {
    for (const [scope, hold] of row.holds ?? []) row.holds?.set(scope, { ...hold, untilMs: hold.untilMs - ms })
    for (const [scope, atMs] of row.turnsAtMs ?? []) row.turnsAtMs?.set(scope, atMs - ms)
    if (row.nextAtMs !== undefined && (row.holds !== undefined || row.nextAtMs > database.now())) row.nextAtMs -= ms
  }
}

export function memoryControls(database: MemoryDatabase, audit: Audit): ControlStore {
  return {
    async pause({ part, name }, forMs, { act, ...by }) {
      const untilMs = database.now() + (forMs ?? Number.POSITIVE_INFINITY)
      const atMs = pauseOf(database, part, name)?.atMs ?? database.now()
      controlRow(database, part, name).pause = { ...by, atMs, untilMs }
      audit(act, name, by)
    },
    async resume({ part, name }, { act, ...by }) {
      if (pauseOf(database, part, name) === undefined) return false
      controlRow(database, part, name).pause = undefined
      audit(act, name, by)
      return true
    },
    async pauses() {
      const nowMs = database.now()
      const pauses = [...controlTable(database).values()].flatMap(({ part, name, pause }) => {
        if (pause === undefined || pause.untilMs <= nowMs) return []
        const { actor, reason, atMs, untilMs } = pause
        const endsInMs = Number.isFinite(untilMs) ? untilMs - nowMs : null
        return { part, name, actor, reason, ageMs: nowMs - atMs, endsInMs }
      })
      return pauses.sort((a, b) => b.ageMs - a.ageMs)
    },
  }
}
