/**
 * The part for `once.admin.bulk` on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import {
  type BulkPage,
  type BulkRow,
  type BulkShelf,
  type BulkStore,
  NO_ACT,
  RELAY_MARGIN_MS,
  setAsideError,
} from '../../../../../contracts/store/admin/bulk.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { unlessBusy } from '../../connection/lock-timeout.ts'
import { withDataIfAllowed } from '../../connection/restricted-role.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { type Statements, statements } from './bulk.sql.ts'

const FIRST_ID = '00000000-0000-0000-0000-000000000000'

export function bulkStore<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): BulkStore {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const change = async (statement: PgStatement, doing: string) => {
    const result = await unlessBusy(runner.change(statement, doing))
    return result === 'busy' ? result : result.rows.map((row) => String(row['id']))
  }
  return {
    async page(shelf, page) {
      const ask = (one: PgStatement) => runner.ask(one, 'reading rows for an act on many')
      const statement = pageStatement(sql, shelf, page)
      // Without the closed columns, an act would take an expired operation for a parked one, and redrive a row twice.
      const { rows } = await (page.reason === NO_ACT ? withDataIfAllowed(statement, ask) : ask(statement))
      // The rows of a consumer lie together, so a row of the next one ends the list.
      return rows.map(toRow).filter(({ consumer }) => page.consumer === undefined || consumer === page.consumer)
    },
    redriveWaiting: (ids, { actor, reason }) =>
      change(sql.redriveWaiting({ ids, actor, reason }), 'redriving waiting messages'),
    setAside(box, ids, { actor, reason }) {
      const values = { ids, actor, reason, error: setAsideError(reason), marginMs: RELAY_MARGIN_MS }
      return change(box === 'inbox' ? sql.setAsideInbox(values) : sql.setAsideOutbox(values), 'quarantining messages')
    },
  }
}

/** A position is a number, a space and a text. */
function pageStatement(
  sql: Statements,
  shelf: BulkShelf,
  { after, limit, reason, consumer = '', kind, isFailed = false }: BulkPage,
): PgStatement {
  const [, number = '-1', text] = /^(\d+) (.*)$/s.exec(after ?? '') ?? []
  if (shelf === 'inboxWaiting')
    return sql.inboxWaiting({ limit, reason, afterSeq: number, afterConsumer: text ?? consumer })
  if (shelf === 'outboxParked' || shelf === 'outboxQuarantine')
    return sql[shelf]({ limit, reason, afterLane: Number(number), afterSeq: text ?? '0' })
  const only = { kind: kind ?? null, isFailed }
  return sql.operations({ ...only, limit, reason, state: shelf, afterMicros: number, afterId: text ?? FIRST_ID })
}

function toRow(row: Record<string, unknown>): BulkRow {
  const text = (column: string) => (row[column] ?? undefined) as string | undefined
  return {
    id: String(row['id']),
    position: String(row['position']),
    name: text('name') ?? null,
    scope: text('scope'),
    type: text('type'),
    consumer: text('consumer'),
    messageId: text('message_id'),
    reason: String(row['cause']),
    lastError: text('last_error') ?? text('reason') ?? null,
    sinceMs: Math.floor(Number(row['since_ms'])),
    version: text('version'),
    wasRedriven: row['was_redriven'] === true,
  }
}
