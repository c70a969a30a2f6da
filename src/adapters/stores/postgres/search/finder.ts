/**
 * The finder on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type { Finder, Sample } from '../../../../contracts/store/finder.ts'
import { withDataIfAllowed } from '../connection/closed-data.ts'
import type { Connections } from '../connection/connections.ts'
import type { PgClient, PgStatement } from '../connection/handle.ts'
import { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import * as messagesSql from './messages.sql.ts'

type Row = Record<string, unknown>

const text = (value: unknown) => (typeof value === 'string' ? value : undefined)
const number = (value: unknown) => (value === null || value === undefined ? undefined : Math.floor(Number(value)))

export function finder<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): Finder {
  const runner = new StatementRunner(connections, settings)
  const messages = messagesSql.statements(settings.schema)
  const read = async (statement: PgStatement): Promise<readonly Row[]> =>
    (await withDataIfAllowed(statement, (one) => runner.ask(one, 'searching'))).rows
  const recipients = {
    waiting: messages.recipientsWaiting,
    quarantined: messages.recipientsQuarantined,
    applied: messages.recipientsApplied,
  }
  return {
    messages: async (place, ids, pendingMax) =>
      (await read(messages[place]({ ids, pendingMax }))).map((row) => ({
        id: String(row['id']),
        atMs: number(row['at_ms']) ?? 0,
        createdAtMs: number(row['created_at_ms']),
        topic: text(row['topic']),
        reason: text(row['reason']),
        attempts: number(row['attempts']),
        lastError: text(row['last_error']),
        dueAtMs: number(row['due_at_ms']),
        isClaimed: row['is_claimed'] === 'true',
        entryId: text(row['entry_id']),
      })),
    hasMorePending: async (pendingMax) => (await read(messages.morePending({ pendingMax }))).length > 0,
    recipients: async (place, rows) =>
      sampleOf(await read(recipients[place]({ rows })), rows, (row) => ({
        consumer: String(row['consumer']),
        source: String(row['source']),
      })),
    acts: async (subjects, limit) =>
      (await read(messages.acts({ subjects, limit }))).map((row) => ({
        act: String(row['act']),
        subject: String(row['subject']),
        actor: String(row['actor']),
        reason: String(row['reason']),
        detail: String(row['detail']),
        atMs: number(row['at_ms']) ?? 0,
      })),
  }
}

function sampleOf<Value>(groups: readonly Row[], rows: number, toValue: (row: Row) => Value): Sample<Value> {
  return { values: groups.map(toValue), isWhole: groups.reduce((sum, row) => sum + Number(row['seen']), 0) < rows }
}
