/**
 * The entries of lost commits. Loaded at their first use.
 *
 * @module
 */

import type { Loss, LostCommits } from '../../../../contracts/store/admin/lost-commits.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { statements } from './lost-commits.sql.ts'

export function lostCommits<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): LostCommits {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  return {
    open: async () =>
      (await runner.ask(sql.open(), 'reading the lost commits')).rows.map((row) => ({
        ...(JSON.parse(String(row['loss'])) as Loss),
        ageMs: Math.max(0, Number(row['age_ms'])),
      })),
    checkMs: async () => {
      const ageMs = (await runner.ask(sql.checkAge(), 'reading the check of the server')).rows[0]?.['age_ms']
      return typeof ageMs === 'string' ? Number(ageMs) : undefined
    },
    accept: async (to, { actor, reason }) =>
      (await runner.change(sql.accept({ to, actor, reason }), 'accepting lost commits')).rows.length > 0,
  }
}
