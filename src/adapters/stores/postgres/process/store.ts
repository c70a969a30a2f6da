/**
 * The rows of processes on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import type { ProcessStore } from '../../../../contracts/store/process-rows.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool, PgStatement } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { statements } from './process.sql.ts'

/** A limit of its own, so that a process still writes its row while hanging handlers hold all transaction slots. */
const CONNECTIONS = { limit: 1, acquireTimeoutMs: 5_000, waitersMax: 100 }

export function processStore(pool: PgPool, settings: PostgresSettings): ProcessStore {
  const runner = new StatementRunner(new Connections<PgClient>(pool, CONNECTIONS), settings)
  const sql = statements(settings.schema)
  const rowsOf = async (statement: PgStatement) =>
    (await runner.ask(statement, 'reading the rows of processes')).rows.map((row) => ({
      id: String(row['id']),
      atMs: Number(row['at_ms']),
      ageMs: Number(row['age_ms']),
      sample: String(row['sample']),
    }))
  return {
    async write(id, sample, keepMs, aheadMs = 0) {
      const { rows } = await runner.ask(sql.write({ id, sample, keepMs, aheadMs }), 'writing the row of this process')
      return Number(rows[0]?.['at_ms'])
    },
    read: (periodMs, limit) => rowsOf(sql.read({ periodMs, limit })),
    ends: (periodMs) => rowsOf(sql.ends({ periodMs })),
  }
}
