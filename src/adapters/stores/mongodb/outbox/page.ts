/**
 * Page: a read first chooses places from an index, and then fetches only their messages. A filter with thousands of numbers
 * in flight would cost more than the messages, and the server cannot stop at a sum of bytes.
 *
 * @module
 */

import type { PendingRow } from '../../../../contracts/store/outbox.ts'
import type { CallOptions } from '../driver.ts'
import type { OutboxCalls } from './calls.ts'
import { BY, MESSAGE_FORMAT, type MessageDocument } from './documents.ts'
import { seqOf } from './seq.ts'

export interface Place {
  readonly seq: number
  readonly bytes: number
}

export interface Page {
  readonly seqs: readonly number[]
  /** A further place did not fit. */
  readonly isFull: boolean
}

/** The first places within both limits, but at least one. */
export function pageOf(places: Iterable<Place>, limit: number, bytesMax: number): Page {
  const seqs: number[] = []
  let total = 0
  for (const { seq, bytes } of places) {
    total += bytes
    if (seqs.length === limit || (total > bytesMax && seqs.length > 0)) return { seqs, isFull: true }
    seqs.push(seq)
  }
  return { seqs, isFull: false }
}

/**
 * Lowest seq first. Throws the driver's errors.
 *
 * @param isRun - The index had no other message between these, so one range finds them.
 */
export async function fetchMessages(
  calls: OutboxCalls,
  where: Pick<MessageDocument, 'lane' | 'state'>,
  seqs: readonly number[],
  options: CallOptions,
  isRun = false,
): Promise<MessageDocument[]> {
  const [first, last] = [seqs[0], seqs.at(-1)]
  if (first === undefined || last === undefined) return []
  const seq = isRun ? { $gte: calls.stamp(first), $lte: calls.stamp(last) } : calls.among(seqs)
  const reading = { ...options, hint: BY.place, sort: { seq: 1 }, batchSize: seqs.length + 1 }
  const found = await calls.messages.find({ ...where, seq }, reading).toArray()
  // A transaction that has committed since may have only its later messages in the range.
  const chosen = new Set(seqs)
  return found.filter((message) => chosen.has(seqOf(message.seq)))
}

export function rowOf(message: MessageDocument): PendingRow {
  const { format, lane, id, topic, orderingKey, payload, contentType, headers } = message
  // The relay quarantines an encoding that it does not know, and goes on with the other messages.
  const encoding = format > MESSAGE_FORMAT ? `format ${format}` : message.encoding
  const createdAtMs = Number(message.createdAt)
  return { id, lane, topic, orderingKey, payload, encoding, contentType, headers, seq: seqOf(message.seq), createdAtMs }
}
