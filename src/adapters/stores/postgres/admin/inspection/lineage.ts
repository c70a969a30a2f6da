/**
 * The times and links of operations on PostgreSQL.
 *
 * @module
 */

import type { Lineages } from '../../../../../contracts/store/admin/lineage.ts'
import type { PgClient } from '../../connection/driver-types.ts'
import type { StatementRunner } from '../../connection/statement-runner.ts'
import { withFamily } from '../../job/rows.ts'
import { statements } from './lineage.sql.ts'

const DOING = 'reading the links of an operation'

const text = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)
const instant = (value: unknown): number | undefined => (value === null ? undefined : Math.round(Number(value)))

export function lineages<C extends PgClient>(runner: StatementRunner<C>, schema: string): Lineages {
  const sql = statements(schema)
  return {
    async lineage(id) {
      const { rows } = await runner.ask(sql.operation({ id }), DOING)
      const [record] = rows
      if (record === undefined) return undefined
      const steps = rows.filter((row) => row['name'] !== null)
      return {
        nowMs: Math.round(Number(record['now_ms'])),
        createdAtMs: instant(record['created_at_ms']),
        isLeased: record['is_leased'] === true,
        kind: text(record['kind']),
        startedBy: text(record['started_by']),
        ...withFamily(record),
        links: text(record['links']),
        steps: steps.map((row) => ({
          name: String(row['name']),
          createdAtMs: instant(row['step_at_ms']),
          lastAttemptAtMs: instant(row['last_attempt_at_ms']),
          formerKeys: JSON.parse(text(row['former_keys']) ?? '[]') as string[],
          links: text(row['step_links']),
        })),
      }
    },
    async linking(linked, firstId, lastId) {
      const { rows } = await runner.ask(sql.linking({ linked, firstId, lastId }), DOING)
      return text(rows[0]?.['id'])
    },
  }
}
