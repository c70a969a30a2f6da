/**
 * Outbox insert: the messages of one work, in its transaction.
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import { codeOf } from '../connection/classify.ts'
import { placeOf, refuseTooLarge, unavailable } from '../connection/errors.ts'
import type { MongoSession } from '../driver-types.ts'
import { MESSAGE_FORMAT, type MessageDocument } from './documents.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

const DOCUMENT_VALIDATION_FAILURE = 121

/**
 * Inserts `rows` (at least one), in their order within each lane. Throws the driver's errors.
 *
 * @throws {OnceError} OUTCOME_TOO_LARGE, before any row is sent.
 */
export async function insertRows(calls: OutboxCalls, session: MongoSession, rows: readonly OutboxRow[]): Promise<void> {
  if (rows[0]?.isCaptured === true) throw new TypeError('outbox.readBy "debezium" cannot be used with MongoDB')
  for (const { topic, payload, headers } of rows) refuseTooLarge(`A message of topic "${topic}"`, [payload, headers])
  const { createdAt, seq } = await calls.forInsert()
  const documents = rows.map(
    ({ lane, id, topic, orderingKey, payload, encoding, contentType, headers }): MessageDocument => ({
      format: MESSAGE_FORMAT,
      lane,
      state: 'pending',
      seq,
      bytes: Buffer.byteLength(payload),
      id,
      topic,
      orderingKey,
      payload,
      encoding,
      contentType,
      headers,
      createdAt,
    }),
  )
  // mongos sends an ordered insert in one piece for each run of documents with the same shard.
  documents.sort((one, other) => one.lane - other.lane)
  try {
    if (documents.length === 1) await calls.messages.insertOne(documents[0] as MessageDocument, { session })
    else await calls.messages.insertMany(documents, { session, ordered: true })
  } catch (error) {
    if (codeOf(error) !== DOCUMENT_VALIDATION_FAILURE) throw error
    const place = placeOf(calls.database.db.databaseName)
    throw unavailable(`${place} cannot order messages until the clocks of its servers have reached its cluster time`)
  }
}
