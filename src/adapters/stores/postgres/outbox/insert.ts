/**
 * Outbox insert: all messages of one work as one statement of ./insert.sql, or as the two of ./captured.sql.
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/driver-types.ts'
import { withoutName } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import * as capturedSql from './captured.sql.ts'
import * as insertSql from './insert.sql.ts'

const bySchema = new Map<string, insertSql.Statements & capturedSql.Statements>()

/** The insert, and for captured rows their delete, to be sent as one batch. */
export function outboxWrites(schema: string, rows: readonly OutboxRow[], transactionId: string | null): PgStatement[] {
  if (rows[0]?.isCaptured !== true) return [outboxInsert(schema, rows, transactionId)]
  const sql = sqlOf(schema)
  return [sql.insertCaptured(columnsOf(rows, transactionId)), sql.deleteCaptured({ places: null, ...slotOf(rows) })]
}

/** The same in the caller's transaction. The result counts the rows. */
export async function writeOutbox(
  tx: PgClient,
  schema: string,
  rows: readonly OutboxRow[],
  transactionId: string,
  token: number,
): Promise<PgResult> {
  const sql = sqlOf(schema)
  const values = { ...columnsOf(rows, transactionId), mark: String(token) }
  if (rows[0]?.isCaptured !== true) return await tx.query(sql.insertMarked(values))
  const inserted = await tx.query(owned(sql.insertPlaced(values)))
  const places = inserted.rows.map((row) => row['place'])
  return await tx.query(withoutName(sql.deleteCaptured({ places, ...slotOf(rows) })))
}

/**
 * Inserts `rows` (at least one) in their order. `schema` is the quoted identifier.
 *
 * @param transactionId - Outside this transaction nothing is inserted. Null if BEGIN travels in the same batch.
 */
export function outboxInsert(schema: string, rows: readonly OutboxRow[], transactionId: string | null): PgStatement {
  const sql = sqlOf(schema)
  const only = rows.length === 1 ? rows[0] : undefined
  if (only === undefined) return sql.insert(columnsOf(rows, transactionId))
  const { lane, id, topic, orderingKey, payload, encoding, contentType, headers } = only
  return sql.insertOne({ lane, id, topic, orderingKey, payload, encoding, contentType, headers, transactionId })
}

export function setSavepointToken(schema: string, token: number, oldest: number): PgStatement {
  return sqlOf(schema).mark({ mark: String(token), oldest })
}

function sqlOf(schema: string): insertSql.Statements & capturedSql.Statements {
  let sql = bySchema.get(schema)
  if (sql === undefined) {
    sql = { ...insertSql.statements(schema), ...capturedSql.statements(schema) }
    bySchema.set(schema, sql)
  }
  return sql
}

function slotOf([first]: readonly OutboxRow[]) {
  return { slot: first?.slot?.name ?? null, isOnStandby: first?.slot?.isOnStandby ?? false }
}

function columnsOf(rows: readonly OutboxRow[], transactionId: string | null) {
  return {
    lanes: rows.map((row) => row.lane),
    ids: rows.map((row) => row.id),
    topics: rows.map((row) => row.topic),
    orderingKeys: rows.map((row) => row.orderingKey),
    payloads: rows.map((row) => row.payload),
    encodings: rows.map((row) => row.encoding),
    contentTypes: rows.map((row) => row.contentType),
    headers: rows.map((row) => row.headers),
    transactionId,
  }
}
