/**
 * The limits of tenants in memory.
 *
 * @module
 */

import type { TenantLimits } from '../../../src/contracts/store/job/tenant-limits.ts'
import type { ScopeRate } from '../../../src/domain/claim/tenant-rates.ts'
import { type ControlRow, controlRow, controlTable } from './controls.ts'
import type { MemoryTx } from './database.ts'
import type { MemoryOperations } from './operations.ts'

/** The numbers of a scope, or else those of the kind's last claim. */
export function limitOfScope(row: ControlRow, scope: string): ScopeRate & { readonly concurrency: number } {
  const { concurrency = row.perScope ?? Number.POSITIVE_INFINITY, everyMs = row.scopeEveryMs } =
    row.tenants?.get(scope) ?? {}
  return { concurrency, everyMs, turnAtMs: row.turnsAtMs?.get(scope) }
}

export function memoryTenants(operations: MemoryOperations): TenantLimits<MemoryTx> {
  const { database } = operations
  const rows = () => [...controlTable(database).values()]
  return {
    async set(kind, scope, limit, tx) {
      const write = () => {
        const tenants = (controlRow(database, 'kind', kind).tenants ??= new Map())
        if ((limit.concurrency ?? limit.everyMs) === undefined) tenants.delete(scope)
        else tenants.set(scope, limit)
      }
      if (tx === undefined) write()
      else operations.atEnd(tx, (committed) => void (committed && write()))
    },
    async erase(scopeStart, dryRun) {
      const maps = rows().flatMap(({ tenants, turnsAtMs }) => [tenants, turnsAtMs])
      const found = maps.flatMap((map) => [...(map?.keys() ?? [])]).filter((scope) => scope.startsWith(scopeStart))
      if (!dryRun) for (const map of maps) for (const scope of found) map?.delete(scope)
      return found.length > 0
    },
    async purge({ graceMs, limit }) {
      let removed = 0
      for (const { turnsAtMs } of rows()) {
        for (const [scope, atMs] of turnsAtMs ?? [])
          if (removed < limit && atMs < database.now() - graceMs) removed += Number(turnsAtMs?.delete(scope))
      }
      return removed
    },
  }
}
