/**
 * The questions before a repair on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import type { EvidenceStore, FoundResults } from '../../../../../contracts/store/admin/repair-evidence.ts'
import { runIdsOf } from '../../../../../domain/stored/runs-per-key.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient } from '../../connection/driver-types.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { statements } from './evidence.sql.ts'

export function evidenceStore<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
): EvidenceStore {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  return {
    async version(id) {
      const { rows } = await runner.ask(sql.version({ id }), 'reading the version of an operation')
      return (rows[0]?.['version'] as string | null) ?? undefined
    },
    async results({ texts: [text, otherText], ...search }) {
      const { rows } = await runner.ask(sql.results({ ...search, text, otherText }), 'comparing results')
      const results = rows.filter((row) => row['id'] !== null).map(toResult)
      return { results, searched: Number(rows[0]?.['searched']) }
    },
    async answers(search, kind) {
      return (await runner.ask(sql.answers({ ...search, kind }), 'comparing results')).rows.map(toResult)
    },
    async extraResults(id, name) {
      const { rows } = await runner.ask(sql.extras({ id, name }), 'counting extra results')
      return Number(rows[0]?.['results'] ?? 0)
    },
    async runs(id) {
      const [firstRun, lastRun] = runIdsOf(id)
      const { rows } = await runner.ask(sql.runs({ firstRun, lastRun }), 'reading the retention of a job')
      return rows.map((row) => ({
        kind: row['kind'] as string | null,
        retentionMs: row['retention_ms'] === null ? null : Number(row['retention_ms']),
      }))
    },
  }
}

function toResult(row: Record<string, unknown>): FoundResults['results'][number] {
  return { id: String(row['id']), result: row['result'] as string | null, resultVersion: Number(row['result_version']) }
}
