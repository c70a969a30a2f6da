/**
 * Page: a read first chooses places from an index, and then fetches only their messages. A filter with thousands of numbers
 * in flight would cost more than the messages, and the server cannot stop at a sum of bytes.
 *
 * @module
 */

import type { ParkedRow, PendingRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type { CallOptions } from '../driver-types.ts'
import { BY, MESSAGE_FORMAT, type MessageDocument } from './documents.ts'
import { seqOf } from './seq.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

/** Each field costs the driver time. */
const NOT_SENT = { _id: 0, lane: 0, state: 0, bytes: 0 }

interface Rows {
  readonly pending: PendingRow
  readonly parked: ParkedRow
}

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
 * Lowest seq first, without the messages that are gone. Throws the driver's errors.
 *
 * @param isRun - The index had no other message between these, so one range finds them.
 */
export async function fetchRows<State extends keyof Rows>(
  calls: OutboxCalls,
  { lane, state }: { readonly lane: number; readonly state: State },
  seqs: readonly number[],
  options: CallOptions,
  isRun = false,
): Promise<Rows[State][]> {
  const chosen = new Set(seqs)
  const rows: (PendingRow | ParkedRow)[] = []
  for (let left = seqs; left.length > 0;) {
    const seq = isRun
      ? { $gte: calls.stamp(left[0] as number), $lte: calls.stamp(left.at(-1) as number) }
      : calls.among(left)
    const find = {
      filter: { lane, state, seq },
      hint: BY.place,
      sort: { seq: 1 },
      projection: NOT_SENT,
      batchSize: left.length,
    }
    let last = Infinity
    for (const message of await calls.firstBatch<MessageDocument>(find, options)) {
      const row = rowOf(lane, message)
      last = row.seq
      // A transaction that has committed since may have only its later messages in the range.
      if (chosen.has(last)) rows.push(state === 'parked' ? { ...row, attempts: message.attempts ?? 0 } : row)
    }
    left = left.filter((one) => one > last)
  }
  return rows as Rows[State][]
}

function rowOf(lane: number, message: MessageDocument): PendingRow {
  const { format, id, topic, orderingKey, payload, contentType, headers } = message
  // The relay quarantines an encoding that it does not know, and goes on with the other messages.
  const encoding = format > MESSAGE_FORMAT ? `format ${format}` : message.encoding
  const createdAtMs = Number(message.createdAt)
  return { id, lane, topic, orderingKey, payload, encoding, contentType, headers, seq: seqOf(message.seq), createdAtMs }
}
