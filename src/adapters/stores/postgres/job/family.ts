/**
 * Families on PostgreSQL.
 *
 * @module
 */

import type { ChildState, Ended, Families, Member } from '../../../../contracts/store/job/family.ts'
import type { PgClient } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import { writesAsJson } from './changes.ts'
import { statements } from './family.sql.ts'
import { withFamily } from './rows.ts'

type Row = Record<string, unknown>

const READING = 'reading the family of a job'

export function families<C extends PgClient>(runner: StatementRunner<C>, schema: string): Families {
  const sql = statements(schema)
  return {
    members: async (ids) => (await runner.ask(sql.members({ ids }), READING)).rows.map(toMember),
    async latestRuns(ids) {
      const { rows } = await runner.ask(sql.latestRuns({ ids }), READING)
      return new Map(rows.map((row) => [String(row['series']), String(row['job'])]))
    },
    async moveAhead(id, queue) {
      await runner.ask(sql.moveAhead({ id, ...queue }), 'moving a parent ahead of its children')
    },
    async changeUnstarted(parent, ids, writes) {
      await runner.ask(sql.changeUnstarted({ parent, ids, writes: writesAsJson(writes) }), 'cancelling children')
    },
    async relatives(parent, limit) {
      const { rows } = await runner.ask(sql.relatives({ parent, limit }), READING)
      const children = rows.filter((row) => row['is_child'] === true)
      return {
        counts: Object.fromEntries(children.map((row) => [String(row['state']), Number(row['count'])])),
        first: rows.map((row) => ({
          id: String(row['id']),
          kind: String(row['kind']),
          state: row['state'] as ChildState,
          isChild: row['is_child'] === true,
        })),
      }
    },
  }
}

function toMember(row: Row): Member {
  return {
    id: String(row['id']),
    scope: String(row['scope']),
    isFinished: row['is_finished'] === true,
    isCancelled: row['is_cancelled'] === true,
    isDue: row['is_due'] === true,
    isRefused: row['is_refused'] === true,
    startedAtMs: Number(row['started_at_ms']),
    startedBy: (row['started_by'] ?? undefined) as string | undefined,
    rerun: (row['rerun'] ?? undefined) as string | undefined,
    ...withFamily(row),
    ...(row['is_expired'] === true && { expired: toEnded(row) }),
  }
}

function toEnded(row: Row): Ended {
  const notApplied = row['not_applied'] === true || undefined
  return {
    id: String(row['id']),
    state: notApplied === true || row['state'] === 'rejected' ? 'rejected' : 'succeeded',
    notApplied,
    outcome: row['outcome'] as string | null,
    outcomeVersion: Number(row['outcome_version']),
  }
}
