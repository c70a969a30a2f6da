/**
 * Seq: the place of a message in its lane. MongoDB has no sequence, and a counter would make all writers conflict.
 *
 * The server replaces an empty Timestamp with the next tick of its cluster time, while it runs the insert and not at the
 * commit (`fixDocumentForInsert` in its source). Two transactions that write one document cannot overlap, so the later one
 * starts after the commit of the earlier one, and draws higher ticks (I8). That also holds on a new primary, whose cluster
 * time is above every entry of its log, and on another shard, because each request carries the sender's cluster time.
 *
 * @module
 */

import type { Document } from '../driver-types.ts'

/** BSON's Timestamp. That of the drivers 5 and early 6 has only its signed halves, and that of the driver 8 only `t` and `i`. */
export type Stamp = StampParts | { readonly high: number; readonly low: number }

/** Seconds, and the tick within that second. */
export interface StampParts {
  readonly t: number
  readonly i: number
}

/** The start of 2025. With `TICKS_MAX`, a seq is a safe integer until 2059. */
const EPOCH_S = 1_735_689_600
export const TICKS_MAX: number = 2 ** 23

/**
 * After a server's clock was far ahead, cluster time stays in that second and only counts ticks. Their numbers would be those
 * of later seconds, so a relay could settle the wrong message. The collection refuses such a message.
 */
export const SEQ_FITS: Document = { $expr: { $lt: [{ $tsIncrement: '$seq' }, TICKS_MAX] } }

export function seqOf(stamp: Stamp): number {
  const { t, i } = partsOf(stamp)
  return (t - EPOCH_S) * TICKS_MAX + i
}

export function isAfter(one: Stamp, other: Stamp): boolean {
  const [first, second] = [partsOf(one), partsOf(other)]
  return (first.t - second.t || first.i - second.i) > 0
}

function partsOf(stamp: Stamp): StampParts {
  return 't' in stamp ? stamp : { t: stamp.high >>> 0, i: stamp.low >>> 0 }
}

/** `seqOf` in a pipeline. */
export const SEQ_NUMBER: Document = {
  $add: [{ $multiply: [{ $subtract: [{ $tsSecond: '$seq' }, EPOCH_S] }, TICKS_MAX] }, { $tsIncrement: '$seq' }],
}

export function stampParts(seq: number): StampParts {
  const seconds = Math.floor(seq / TICKS_MAX)
  return { t: seconds + EPOCH_S, i: seq - seconds * TICKS_MAX }
}
