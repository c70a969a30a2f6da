/**
 * Messages: those that the suites publish, and how many are on their way at once.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'

/** A message that is published from memory. */
export interface Prepared {
  readonly id: string
  readonly key: string
  readonly body: Buffer
}

/** About 190 bytes each, a thousand keys. */
export function prepareMessages(count: number): Prepared[] {
  return Array.from({ length: count }, (_, index) => {
    const key = `k-${index % 1_000}`
    return { id: randomUUID(), key, body: Buffer.from(payloadOf(index, key)) }
  })
}

export function payloadOf(index: number, key: string): string {
  return JSON.stringify({ orderId: index, customer: key, amountCents: 4_200, note: 'x'.repeat(120) })
}

/** Messages of one batch. */
export const BATCH = 1_000
/** Unconfirmed batches: enough to keep the broker busy, few enough to be bounded. */
export const BATCHES = 3
/** Used by the baselines, and by the consumer where a result says so. */
export const PREFETCH = 500
/** Messages handled at the same time, by us and by the baseline. */
export const CONCURRENCY = 20
