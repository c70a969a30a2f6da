/**
 * Controls on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import type { ControlPart, ControlStore } from '../../../../contracts/store/pauses-and-limits.ts'
import { PREFETCH_MS } from '../../../../domain/claim/prefetch.ts'
import { pause } from '../../../../shared/waiting.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool, PgStatement } from '../connection/driver-types.ts'
import { withDataIfAllowed } from '../connection/restricted-role.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { statements } from './control.sql.ts'

/** A limit of its own, because a pause is needed most while hanging handlers hold all transaction slots. */
const CONNECTIONS = { limit: 1, acquireTimeoutMs: 5_000, waitersMax: 100 }

export function controlStore(pool: PgPool, settings: PostgresSettings): ControlStore {
  const runner = new StatementRunner(new Connections<PgClient>(pool, CONNECTIONS), settings)
  const sql = statements(settings.schema)
  const read = (statement: PgStatement) => runner.ask(statement, 'reading the pauses')
  return {
    async pause(target, forMs, act) {
      await runner.change(sql.pause({ ...target, ...act, forMs: forMs ?? null }), 'pausing')
      // Until then a worker may start jobs that it has prefetched, without another statement.
      if (target.part === 'kind') await pause(PREFETCH_MS)
    },
    resume: async (target, act) => (await runner.change(sql.resume({ ...target, ...act }), 'resuming')).rows.length > 0,
    pauses: async () =>
      (await withDataIfAllowed(sql.pauses(), read)).rows.map((row) => ({
        part: row['part'] as ControlPart,
        name: String(row['name']),
        actor: String(row['actor']),
        reason: row['reason'] as string | null,
        ageMs: Math.max(0, Math.round(Number(row['age_ms']))),
        endsInMs: row['ends_in_ms'] === null ? null : Math.ceil(Number(row['ends_in_ms'])),
      })),
  }
}
