/**
 * Outbox insert: all messages of one work as one statement of ./insert.sql.
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox.ts'
import type { PgStatement } from '../connection/handle.ts'
import { type Statements, statements } from './insert.sql.ts'

const bySchema = new Map<string, Statements>()

/**
 * Inserts `rows` (at least one) in their order. `schema` is the quoted identifier.
 *
 * @param transactionId - Outside this transaction nothing is inserted. Null if BEGIN travels in the same batch.
 */
export function outboxInsert(schema: string, rows: readonly OutboxRow[], transactionId: string | null): PgStatement {
  let sql = bySchema.get(schema)
  if (sql === undefined) {
    sql = statements(schema)
    bySchema.set(schema, sql)
  }
  const only = rows.length === 1 ? rows[0] : undefined
  if (only !== undefined) {
    const { lane, id, topic, orderingKey, payload, encoding, contentType, headers } = only
    return sql.insertOne({ lane, id, topic, orderingKey, payload, encoding, contentType, headers, transactionId })
  }
  return sql.insert({
    lanes: rows.map((row) => row.lane),
    ids: rows.map((row) => row.id),
    topics: rows.map((row) => row.topic),
    orderingKeys: rows.map((row) => row.orderingKey),
    payloads: rows.map((row) => row.payload),
    encodings: rows.map((row) => row.encoding),
    contentTypes: rows.map((row) => row.contentType),
    headers: rows.map((row) => row.headers),
    transactionId,
  })
}
