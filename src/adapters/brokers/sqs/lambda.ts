/**
 * Lambda: an inbox as the handler of a function that SQS triggers.
 *
 * @see https://docs.aws.amazon.com/lambda/latest/dg/services-sqs-errorhandling.html
 * @module
 */

import { setMaxListeners } from 'node:events'
import type { FailedReceipt, Inbox, InboxMessage, Receipt } from '../../../domain/inbox/hosted/options.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { after } from '../../../shared/fake-timer-safe-waits.ts'
import { boolean, OptionTable } from '../../../shared/option-table.ts'
import { describe } from '../../../shared/options.ts'
import { isFifo, nameOf, type SqsRecord, toDelivery } from './message.ts'

export interface SqsLambdaOptions {
  /**
   * True: return the failed messages in place of throwing. Set it only if the trigger has `ReportBatchItemFailures`, because
   * Lambda otherwise ignores the list and deletes them. Default false.
   */
  readonly batchItemFailures?: boolean | undefined
}

export interface SqsLambdaEvent {
  readonly Records: readonly (SqsRecord & { readonly messageId: string; readonly eventSourceARN: string })[]
}

/** The part of Lambda's context that the handler uses. */
export interface SqsLambdaContext {
  getRemainingTimeInMillis?(): number
}

export interface SqsLambdaResponse {
  batchItemFailures: { itemIdentifier: string }[]
}

export const LAMBDA_OPTIONS: OptionTable<SqsLambdaOptions> = /* @__PURE__ */ new OptionTable(() => ({
  batchItemFailures: boolean(false),
}))

const QUEUE_ARN = /^arn:[^:]+:sqs:/
/** Of the function's time, this much is kept for the rollbacks and the response. */
const RESERVE = { share: 0.2, maxMs: 2_000 }
const TIME_IS_OVER =
  "the time of the Lambda function was nearly over. Raise the function's timeout, or lower the trigger's batch size"

type Outcome = Receipt | FailedReceipt
type Records = SqsLambdaEvent['Records']
type Receive = (records: Records) => Promise<Outcome[]>

/**
 * Returns the handler of a Lambda function. If a message fails, the handler throws, so SQS delivers the whole batch again
 * and the applied messages are duplicates. In a FIFO queue, a failure stops the rest of its group. Shortly before the
 * function's time ends, running handlers are rolled back, and the unfinished messages fail.
 *
 * @remarks
 * The last fifth of the function's time, two seconds at most, is reserved for the response. A notification of SNS is
 * taken out of its envelope. The groups of a FIFO queue run in parallel. A failed message with an ordering key waits in the
 * database for `drain`, and so do the later ones of its key.
 *
 * Do not use the `messageId` of SQS as an id. If a batch keeps failing, its applied messages can move to the
 * dead-letter queue too. A redrive gives them new ids, so they would be applied again.
 *
 * @throws {TypeError} An unknown or invalid option.
 */
export function sqsLambda(
  inbox: Inbox,
  options: SqsLambdaOptions = {},
): (event: SqsLambdaEvent, context?: SqsLambdaContext) => Promise<SqsLambdaResponse> {
  if (typeof inbox?.receiveAll !== 'function') {
    throw new TypeError(`sqsLambda takes the object from once.inbox(), got ${describe(inbox)}`)
  }
  const { batchItemFailures } = LAMBDA_OPTIONS.read('sqsLambda', options)
  return async (event, context) => {
    const records = recordsOf(event)
    const isOrdered = records.some(({ eventSourceARN }) => isFifo(eventSourceARN))
    const { signal, cancel } = deadlineOf(context)
    const receive: Receive = (some) =>
      inbox.receiveSome?.(some.map(messageOf), { signal }) ?? inbox.receiveAll(some.map(messageOf), { signal })
    const receipts = await (isOrdered ? byGroups(receive, records, inbox.concurrency ?? 1) : receive(records)).finally(
      cancel,
    )
    const failure = receipts.find((receipt) => receipt.outcome === 'failed')
    if (failure !== undefined && !batchItemFailures) throw failure.error
    const failed = records.filter((_, index) => receipts[index]?.outcome === 'failed')
    return { batchItemFailures: failed.map(({ messageId }) => ({ itemIdentifier: messageId })) }
  }
}

/** The records of SNS, Kinesis and others have no `body`, and would be quarantined without their content. */
function recordsOf(event: SqsLambdaEvent): Records {
  const records = event?.Records
  if (Array.isArray(records) && records.every((record) => QUEUE_ARN.test(record?.eventSourceARN))) return records
  throw new TypeError(
    'The handler of sqsLambda takes an event of SQS, whose Records have the eventSourceARN of a queue',
  )
}

/** If Lambda ended the function itself, every message of the batch would come again and count a receive. */
function deadlineOf(context: SqsLambdaContext | undefined): { signal: AbortSignal; cancel: () => void } {
  const ending = new AbortController()
  const leftMs = context?.getRemainingTimeInMillis?.() ?? Number.NaN
  if (!Number.isFinite(leftMs)) return { signal: ending.signal, cancel() {} }
  // Each group of a FIFO batch listens.
  setMaxListeners(0, ending.signal)
  const workMs = leftMs - Math.min(leftMs * RESERVE.share, RESERVE.maxMs)
  return { signal: ending.signal, cancel: after(workMs, () => ending.abort(inOwnWords(new Error(TIME_IS_OVER)))) }
}

function messageOf(record: Records[number]): InboxMessage {
  const { messageId: id, ...delivery } = toDelivery(record, nameOf(record.eventSourceARN))
  return { id, ...delivery }
}

/**
 * The messages of a group run one by one, because the inbox may order by another key than the queue's groups. Other groups run
 * beside it, and go on after its failure. Otherwise they would follow it to the dead letters without a try
 * (aws-powertools/powertools-lambda-typescript#2561).
 */
async function byGroups(receive: Receive, records: Records, concurrency: number): Promise<Outcome[]> {
  const groups = new Map<string | undefined, Records[number][]>()
  for (const record of records) {
    const id = record.attributes?.MessageGroupId
    groups.set(id, [...(groups.get(id) ?? []), record])
  }
  const waiting = [...groups.values()]
  const outcomes = new Map<Records[number], Outcome | undefined>()
  const work = async () => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
      let last: Outcome | undefined
      for (const record of group) {
        if (last?.outcome !== 'failed') [last] = await receive([record])
        outcomes.set(record, last)
      }
    }
  }
  // After an outage the other groups must end too, because Lambda freezes the process when the handler throws.
  const ends = await Promise.allSettled(Array.from({ length: Math.min(concurrency, groups.size) }, work))
  for (const end of ends) if (end.status === 'rejected') throw end.reason
  return records.map((record) => outcomes.get(record) as Outcome)
}
