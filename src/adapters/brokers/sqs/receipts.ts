/**
 * Receipts: deletes received messages, or changes how long they stay hidden.
 *
 * @module
 */

import { type Failure, failureOf, failuresIn, type Request } from './classify-error.ts'
import { type AwsBatchResult, type AwsCallOptions, BATCH_MAX, callWithin } from './client.ts'
import { sendUntilDone } from './retry-failed-entries.ts'

export interface Receipt {
  readonly ReceiptHandle: string
  /** Only of a FIFO queue. */
  readonly group: string | undefined
  /** Its delete has begun, so a renewal that is under way may fail. */
  isDeleted?: true
}

export type SendReceipts = (
  entries: { Id: string; ReceiptHandle: string }[],
  options: AwsCallOptions,
) => Promise<AwsBatchResult>

const REQUESTS_MAX = 8
/** A repeat is harmless, so a silent request is given up early. */
const REQUEST_TIMEOUT_MS = 4_000
/** The kit gives all held messages up if it has no answer after ten seconds. */
const ALL_TIMEOUT_MS = 9_000

export const mayPass = ({ kind }: Failure): boolean => kind === 'passing' || kind === 'unanswered'

/** Never rejects: HTTP has no connection whose loss would end the other receipts. @returns Those that have failed. */
export async function sendReceipts(
  receipts: readonly Receipt[],
  request: Request,
  send: SendReceipts,
): Promise<Map<Receipt, Failure>> {
  const ending = new AbortController()
  const { signal } = ending
  const timer = setTimeout(() => ending.abort(new Error(`no answer within ${ALL_TIMEOUT_MS} ms`)), ALL_TIMEOUT_MS)
  const sendOnce = (batch: readonly Receipt[]) => {
    const entries = batch.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }))
    return callWithin(REQUEST_TIMEOUT_MS, signal, (options) => send(entries, options))
      .then((result) => failuresIn(result, batch.length, request))
      .catch((error: unknown) => batch.map(() => failureOf(error, request)))
  }
  const failed: [Receipt, Failure][] = []
  const waiting = [...receipts]
  const work = async () => {
    while (waiting.length > 0)
      failed.push(...(await sendUntilDone(waiting.splice(0, BATCH_MAX), sendOnce, mayPass, signal)))
  }
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work))
  clearTimeout(timer)
  return new Map(failed)
}
