/**
 * Stored schedules on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import { DUE_BYTES_MAX, type ScheduleRow, type ScheduleStore } from '../../../../contracts/store/schedule-rows.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import type { Watch } from '../lost-commits/watch.ts'
import type { MoveChecks } from '../schema/move-check-types.ts'
import { inYourTransaction } from '../transaction/transaction-check.ts'
import { statements } from './schedule.sql.ts'

type Row = Record<string, unknown>

const NIL_ID = '00000000-0000-0000-0000-000000000000'

export function scheduleStore<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
  watch: Watch,
  moves: MoveChecks,
): ScheduleStore<C> {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const read = async (statement: PgStatement) => (await runner.ask(statement, 'reading stored schedules')).rows
  const sendIn = async (tx: C, statement: PgStatement) => {
    try {
      return (await tx.query(owned(statement))).rows
    } catch (error) {
      throw inYourTransaction(error, 'working on stored schedules', settings)
    }
  }
  return {
    async firstDue() {
      const rows = await read(sql.firstDue())
      return { rows: rows.map(dueOf), nowMs: nowMsOf(rows) }
    },
    async due(kind, limit) {
      await moves.requireEnvironment()
      const rows = (await watch.afterCheck(() => read(sql.due({ kind, limit, bytesMax: DUE_BYTES_MAX })))) ?? []
      return { rows: rows.map(scheduleOf), nowMs: nowMsOf(rows) }
    },
    listed: async (limit) =>
      (await read(sql.listed({ limit }))).map((row) => ({
        kind: String(row['kind']),
        position: String(row['position']),
      })),
    async page(
      { id = null, kind = null, scopeStart = '[', listedOrDueByMs = null, after, limit, withPayload = false },
      tx,
    ) {
      const from = { afterScope: after?.scope ?? scopeStart, afterId: after?.id ?? NIL_ID }
      const statement = sql.page({ ...from, id, kind, scopeStart, dueByMs: listedOrDueByMs, limit, withPayload })
      return (await (tx === undefined ? read(statement) : sendIn(tx, statement))).map(scheduleOf)
    },
    async lockIn(tx, id) {
      const rows = await sendIn(tx, sql.lock({ id }))
      return { rows: rows.filter((row) => row['id'] !== null).map(scheduleOf), nowMs: nowMsOf(rows) }
    },
    putIn: async (tx, row) => void (await sendIn(tx, sql.put(row))),
    moveIn: async (tx, all) =>
      (await sendIn(tx, sql.move({ moves: JSON.stringify(all) }))).map((row) => String(row['id'])),
    removeIn: async (tx, ids) => (await sendIn(tx, sql.remove({ ids: JSON.stringify(ids) }))).length,
  }
}

function nowMsOf([row]: readonly Row[]): number {
  return Math.floor(Number(row?.['now_ms']))
}

function dueOf(row: Row): Pick<ScheduleRow, 'kind' | 'dueAtMs'> {
  return { kind: String(row['kind']), dueAtMs: Math.round(Number(row['due_at_ms'])) }
}

function scheduleOf(row: Row): ScheduleRow {
  const { id, token, scope, key, position, payload } = row as Omit<ScheduleRow, 'dueAtMs' | 'isListed'>
  return { ...dueOf(row), id, token, scope, key, position, payload, isListed: row['is_listed'] === true }
}
