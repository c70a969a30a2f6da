/**
 * The pages of `once.admin.jobs` on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import { type JobPages, PAYLOAD_START_CHARS, type PagedJob } from '../../../../../contracts/store/admin/job-pages.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { withDataIfAllowed } from '../../connection/restricted-role.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { statements } from './job-pages.sql.ts'

export function jobPages<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): JobPages {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const ask = (statement: PgStatement) => runner.ask(statement, 'listing jobs')
  const read = async (statement: PgStatement) => (await withDataIfAllowed(statement, ask)).rows
  return {
    async queues() {
      const rows = await read(sql.queues())
      const queues = rows.flatMap(({ kind, kind_version: version }) =>
        typeof kind === 'string' ? { kind, version: Number(version) } : [],
      )
      return { queues, nowMs: Math.floor(Number(rows[0]?.['now_ms'])) }
    },
    async page(range, { atMicros, id }, limit) {
      const page = { kind: '', version: 0, state: 'processing', afterMicros: String(atMicros), afterId: id, limit }
      if (range === 'finished') return (await read(sql.page({ ...page, range }))).map(toJob).reverse()
      const branch = typeof range === 'string' ? { range: 'stopped', state: range } : { range: 'queue', ...range }
      return (await read(sql.page({ ...page, ...branch }))).map(toJob)
    },
    async payloadStarts(ids) {
      const rows = await read(sql.payloadStarts({ ids, chars: PAYLOAD_START_CHARS }))
      return new Map(rows.map((row) => [String(row['id']), row['payload_start'] as string | null]))
    },
  }
}

function toJob(row: Record<string, unknown>): PagedJob {
  return {
    id: String(row['id']),
    atMicros: Number(row['at_micros']),
    scope: String(row['scope']),
    state: row['state'] as PagedJob['state'],
    kind: row['kind'] as string | null,
    version: Number(row['kind_version']),
    failures: Number(row['failures']),
    createdAtMs: Math.floor(Number(row['created_at_ms'])),
    waitsFor: row['waits_for'] as string | null,
    isHeld: row['is_held'] === true,
    isExpired: row['is_expired'] === true,
  }
}
