/**
 * The history of the outbox on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type { HistoryRow, HistoryStore } from '../../../../contracts/store/admin/outbox-history.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { unlessBusy } from '../connection/lock-timeout.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { statements } from './history.sql.ts'

type Row = Record<string, unknown>

const READING = 'reading the history of the outbox'

export function historyStore<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
): HistoryStore {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  return {
    async page({ ids = null, topic = null, reason = null, fromMs, toMs, after, limit }) {
      const [, afterUs = `${fromMs}000`, afterSeq = -1] = after?.place.split(' ') ?? []
      const statement = sql.page({ ids, topic, reason, afterUs, afterSeq, toMs: String(toMs), limit })
      return (await runner.ask(statement, READING)).rows.map(toHistoryRow)
    },
    async payloads(rows) {
      const found = (await runner.ask(sql.payloads({ tids: rows.map(tidOf) }), READING)).rows
      return new Map(paired(rows, found).map(([place, row]) => [place, String(row['payload'])]))
    },
    async resend(rows, { actor, reason }) {
      const statement = sql.resend({ tids: rows.map(tidOf), ids: rows.map(({ id }) => id), actor, reason })
      const result = await unlessBusy(runner.change(statement, 'sending events again'))
      return result === 'busy' ? result : paired(rows, result.rows).map(([place]) => place)
    },
  }
}

function toHistoryRow(row: Row): HistoryRow {
  return {
    place: [row['tid'], row['created_us'], row['seq']].join(' '),
    id: String(row['id']),
    topic: String(row['topic']),
    orderingKey: row['ordering_key'] as string | null,
    encoding: String(row['encoding']),
    createdAtMs: Math.floor(Number(row['created_us']) / 1_000),
    publishedAtMs: Number(row['published_ms']),
    isResent: row['is_resent'] === true,
  }
}

function tidOf({ place }: HistoryRow): string {
  return place.slice(0, place.indexOf(' '))
}

function paired(asked: readonly HistoryRow[], found: readonly Row[]): (readonly [place: string, found: Row])[] {
  const byTid = new Map(found.map((row) => [row['tid'], row]))
  return asked.flatMap((one) => {
    const row = byTid.get(tidOf(one))
    return row?.['id'] === one.id ? [[one.place, row] as const] : []
  })
}
