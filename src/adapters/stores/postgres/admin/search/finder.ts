/**
 * The finder on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type { Finder, OperationRow, Sample } from '../../../../../contracts/store/admin/finder.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { withDataIfAllowed } from '../../connection/restricted-role.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import * as messagesSql from './messages.sql.ts'
import * as operationsSql from './operations.sql.ts'

type Row = Record<string, unknown>

const text = (value: unknown) => (typeof value === 'string' ? value : undefined)
const number = (value: unknown) => (value === null || value === undefined ? undefined : Math.floor(Number(value)))

export function finder<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
  schemaName: string,
): Finder {
  const runner = new StatementRunner(connections, settings)
  const messages = messagesSql.statements(settings.schema)
  const sql = operationsSql.statements(settings.schema)
  const ask = (statement: PgStatement) => runner.ask(statement, 'searching')
  const read = async (statement: PgStatement): Promise<readonly Row[]> => (await withDataIfAllowed(statement, ask)).rows
  const values = async (statement: PgStatement) => (await read(statement)).map((row) => String(row['value']))
  const recipients = {
    waiting: messages.recipientsWaiting,
    quarantined: messages.recipientsQuarantined,
    applied: messages.recipientsApplied,
  }
  return {
    operations: async (ids) => (await read(sql.operations({ ids }))).map(toOperation),
    newestRuns: (ids) => values(sql.newestRuns({ ids })),
    callers: (providerKey, limit) => values(sql.callers({ providerKey, limit })),
    routes: (limit) => values(sql.routes({ limit })),
    sampleScopes: async (rows) => sampleOf(await read(sql.sampleScopes({ rows })), rows, (row) => String(row['scope'])),
    async scopes(first, end, limit) {
      if ((await read(sql.scopeIndex({ schemaName }))).length === 0) return undefined
      return await values(sql.scopes({ first, end, limit }))
    },
    async inPeriod(scopes, fromMs, { atMicros, id }, limit) {
      const period = { from: instant(fromMs * 1_000), before: instant(atMicros), beforeId: id }
      return (await read(sql.inPeriod({ scopes, ...period, limit }))).map(toOperation)
    },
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

function toOperation(row: Row): OperationRow {
  const { not_applied: notApplied, state } = row
  // An operator's provisional outcome is stored in a parked row (../../job/changes.functions.sql).
  const isProvisional = state === 'parked' && typeof notApplied === 'boolean'
  return {
    id: String(row['id']),
    scope: String(row['scope']),
    kind: text(row['kind']),
    state: isProvisional ? (notApplied ? 'rejected' : 'succeeded') : (state as OperationRow['state']),
    atMicros: Number(row['at_micros']),
  }
}

function instant(micros: number): string {
  return new Date(Math.floor(micros / 1_000)).toISOString().replace('Z', `${String(micros % 1_000).padStart(3, '0')}Z`)
}

function sampleOf<Value>(groups: readonly Row[], rows: number, toValue: (row: Row) => Value): Sample<Value> {
  return { values: groups.map(toValue), isWhole: groups.reduce((sum, row) => sum + Number(row['seen']), 0) < rows }
}
