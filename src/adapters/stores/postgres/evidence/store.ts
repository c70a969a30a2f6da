/**
 * The questions before a repair on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import type { EvidenceStore } from '../../../../contracts/store/evidence.ts'
import type { Connections } from '../connection/connections.ts'
import type { PgClient } from '../connection/handle.ts'
import { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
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
      const results = rows
        .filter((row) => row['id'] !== null)
        .map((row) => ({
          id: String(row['id']),
          result: row['result'] as string | null,
          resultVersion: Number(row['result_version']),
        }))
      return { results, searched: Number(rows[0]?.['searched']) }
    },
  }
}
