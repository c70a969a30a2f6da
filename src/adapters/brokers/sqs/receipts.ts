/**
 * Receipts: deletes received messages, or changes how long they stay hidden.
 *
 * @module
 */

import { type Backoff, backoffMs, pause } from '../../../shared/waiting.ts'
import { type AwsBatchResult, type AwsCallOptions, BATCH_MAX, callWithin } from './client.ts'
import { type Failure, failureOf, failuresIn, type Request } from './failure.ts'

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
const TRIES_MAX = 4
const RETRY: Backoff = { minMs: 50, maxMs: 1_000 }

export const mayPass = ({ kind }: Failure): boolean => kind === 'passing' || kind === 'unanswered'

/** Never rejects: HTTP has no connection whose loss would end the other receipts. @returns Those that have failed. */
export async function sendReceipts(
  receipts: readonly Receipt[],
  request: Request,
  send: SendReceipts,
): Promise<Map<Receipt, Failure>> {
  const failed = new Map<Receipt, Failure>()
  const deadline = performance.now() + ALL_TIMEOUT_MS
  const never = new AbortController().signal
  const sendOnce = async (batch: readonly Receipt[]) => {
    const ms = Math.min(REQUEST_TIMEOUT_MS, Math.floor(deadline - performance.now()))
    try {
      if (ms <= 0) throw new Error(`no answer within ${ALL_TIMEOUT_MS} ms`)
      const entries = batch.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }))
      return failuresIn(await callWithin(ms, never, (options) => send(entries, options)), batch.length, request)
    } catch (error) {
      return batch.map(() => failureOf(error, request))
    }
  }
  const sendUntilDone = async (batch: readonly Receipt[], tries: number): Promise<void> => {
    const failures = await sendOnce(batch)
    const delayMs = backoffMs(tries, RETRY)
    const mayRepeat = tries < TRIES_MAX && performance.now() + delayMs < deadline
    const again: Receipt[] = []
    for (const [at, receipt] of batch.entries()) {
      const failure = failures[at]
      if (failure !== undefined && mayRepeat && mayPass(failure)) again.push(receipt)
      else if (failure !== undefined) failed.set(receipt, failure)
    }
    if (again.length > 0) await pause(delayMs).then(() => sendUntilDone(again, tries + 1))
  }
  const waiting = [...receipts]
  const work = async () => {
    while (waiting.length > 0) await sendUntilDone(waiting.splice(0, BATCH_MAX), 1)
  }
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work))
  return failed
}
