/**
 * Receiver: the long polls of one subscription, and the requests that settle or renew its messages.
 *
 * A failed request ends no receipt, so the consumer keeps its messages. Only a missing queue gives them up.
 *
 * @module
 */

import { randomUUID } from '../../../shared/crypto.ts'
import type { Settings } from '../../../shared/option-table.ts'
import { type Backoff, backoffMs, pause } from '../../../shared/waiting.ts'
import type { Received, Receiver } from '../kit/pull-subscription.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { advise, type Failure, failureOf, failuresIn, type Request } from './classify-error.ts'
import { type AwsBatchResult, type AwsCallOptions, BATCH_MAX, callWithin, type SqsClient } from './client.ts'
import { isFifo, nameOf, toDelivery } from './message.ts'
import type { SqsQueueOptions } from './options.ts'
import { queueAttributes, risksOf } from './queue-depth-and-risks.ts'
import { sendUntilDone } from './retry-failed-entries.ts'

interface Receipt {
  readonly ReceiptHandle: string
  /** Only of a FIFO queue. */
  readonly group: string | undefined
  /** Its delete has begun, so a renewal that is under way may fail. */
  isDeleted?: true
}

type SendReceipts = (
  entries: { Id: string; ReceiptHandle: string }[],
  options: AwsCallOptions,
) => Promise<AwsBatchResult>

const REQUESTS_MAX = 8
/** A repeat is harmless, so a silent request is given up early. */
const REQUEST_TIMEOUT_MS = 4_000
/** The kit gives all held messages up if it has no answer after ten seconds. */
const ALL_TIMEOUT_MS = 9_000

const mayPass = ({ kind }: Failure): boolean => kind === 'passing' || kind === 'unanswered'

const RECEIVES_MAX = 4
/** After its own length, until a poll counts as lost. */
const POLL_SLACK_MS = 10_000
/** A consumer gives its subscription ten seconds to close. */
const DRAIN = { waitMaxMs: 5_000, slackMs: 1_500 }
const RETRY: Backoff = { minMs: 100, maxMs: 10_000 }

export class SqsReceiver implements Receiver<Session, Receipt> {
  readonly receiveMax: number = BATCH_MAX
  readonly receivesMax: number = RECEIVES_MAX
  readonly drainMs: number
  readonly #client: SqsClient
  readonly #url: string
  readonly #queue: string
  readonly #settings: Settings<SqsQueueOptions>
  readonly #visibilitySeconds: number
  /** Polls that have failed in a row. */
  #failures = 0

  constructor(client: SqsClient, url: string, settings: Settings<SqsQueueOptions>) {
    this.#client = client
    this.#url = url
    this.#queue = nameOf(url)
    this.#settings = settings
    this.#visibilitySeconds = Math.ceil(settings.visibilityMs / 1_000)
    this.drainMs = Math.min(settings.waitMs, DRAIN.waitMaxMs) + DRAIN.slackMs
  }

  async connect(session: Session): Promise<Session> {
    const attributes = await queueAttributes(this.#client, this.#url, session.signal)
    const risks = risksOf(this.#queue, attributes, this.#settings.queueRetentionMs)
    session.warn('settings', risks.length > 0 ? risks.join(' ') : undefined)
    return session
  }

  async close(): Promise<void> {}

  /**
   * A stop does not abort the poll: SQS would go on with it, and hide messages that no consumer gets (aws/aws-sdk-js#2350).
   * Its messages go back at once, and `close` waits for that.
   */
  async receive(session: Session, count: number, stopping: AbortSignal): Promise<Received<Receipt>[]> {
    try {
      const received = await this.#poll(count, session.signal)
      this.#failures = 0
      session.block(undefined)
      if (!stopping.aborted) return received
      await this.release(
        session,
        received.map(({ handle }) => handle),
      )
      return []
    } catch (error) {
      const { kind, reason } = failureOf(error, ['ReceiveMessage', this.#url])
      if (kind === 'missing') throw new Error(reason, { cause: error })
      this.#failures += 1
      session.block(reason)
      await pause(backoffMs(this.#failures, RETRY), stopping)
      return []
    }
  }

  async ack(session: Session, receipts: readonly Receipt[]): Promise<Receipt[]> {
    for (const receipt of receipts) receipt.isDeleted = true
    const failed = await this.#send(session, 'DeleteMessageBatch', receipts, (Entries, options) =>
      this.#client.deleteMessageBatch({ QueueUrl: this.#url, Entries }, options),
    )
    return [...failed.keys()]
  }

  async release(session: Session, receipts: readonly Receipt[]): Promise<Receipt[]> {
    return [...(await this.#hide(session, receipts, 0)).keys()]
  }

  /** SQS refuses a receipt that has expired, and any time later than twelve hours after the receive. */
  async renew(session: Session, receipts: readonly Receipt[]): Promise<Receipt[]> {
    const failed = await this.#hide(session, receipts, this.#visibilitySeconds)
    for (const receipt of failed.keys()) if (receipt.isDeleted) failed.delete(receipt)
    // The messages are still hidden, and the kit asks again until their time is over.
    const open = [...failed.values()].find((one) => mayPass(one) || one.kind === 'denied' || one.kind === 'login')
    if (open !== undefined) throw new Error(open.reason)
    // A later message of a FIFO group must not run before one that comes again. (I8)
    const groups = new Set([...failed.keys()].flatMap(({ group }) => group ?? []))
    const followers = receipts.filter((one) => one.group !== undefined && groups.has(one.group) && !failed.has(one))
    await this.#hide(session, followers, 0)
    return [...failed.keys(), ...followers]
  }

  async #poll(count: number, signal: AbortSignal): Promise<Received<Receipt>[]> {
    // After a failure a short poll shows soon that the queue works again.
    const waitMs = this.#failures > 0 ? 1_000 : this.#settings.waitMs
    const fifo = isFifo(this.#queue)
    const input = {
      QueueUrl: this.#url,
      MaxNumberOfMessages: count,
      WaitTimeSeconds: Math.floor(waitMs / 1_000),
      VisibilityTimeout: this.#visibilitySeconds,
      // Older versions of the SDK know only the first.
      AttributeNames: ['All' as const],
      MessageSystemAttributeNames: ['All' as const],
      MessageAttributeNames: ['All'],
      // If the SDK repeats the request after a lost answer, it gets the same messages, and their groups do not stall.
      ...(fifo && { ReceiveRequestAttemptId: randomUUID() }),
    }
    const { Messages = [] } = await callWithin(waitMs + POLL_SLACK_MS, signal, (options) =>
      this.#client.receiveMessage(input, options),
    )
    return Messages.map(({ MessageId, Body, Attributes, MessageAttributes, ReceiptHandle = '' }) => ({
      delivery: toDelivery(
        { messageId: MessageId, body: Body, attributes: Attributes, messageAttributes: MessageAttributes },
        this.#queue,
      ),
      handle: { ReceiptHandle, group: fifo ? Attributes?.MessageGroupId : undefined },
      lockMs: this.#visibilitySeconds * 1_000,
    }))
  }

  #hide(session: Session, receipts: readonly Receipt[], VisibilityTimeout: number): Promise<Map<Receipt, Failure>> {
    return this.#send(session, 'ChangeMessageVisibilityBatch', receipts, (entries, options) => {
      const Entries = entries.map((entry) => ({ ...entry, VisibilityTimeout }))
      return this.#client.changeMessageVisibilityBatch({ QueueUrl: this.#url, Entries }, options)
    })
  }

  /** Without a warning, a missing right would show only as messages that come again and again. */
  async #send(
    session: Session,
    action: string,
    receipts: readonly Receipt[],
    send: SendReceipts,
  ): Promise<Map<Receipt, Failure>> {
    const failed = await sendReceipts(receipts, [action, this.#url], send)
    const reason = [...failed.values()].find(({ kind }) => kind === 'denied')?.reason
    if (reason !== undefined)
      session.warn(action, `${reason}, so messages come again. ${advise(reason) ?? 'Check the rights of the client'}.`)
    if (receipts.length > 0 && failed.size === 0) session.warn(action, undefined)
    return failed
  }
}

/**
 * Deletes received messages, or changes how long they stay hidden. Never rejects: HTTP has no connection whose loss would end the
 * other receipts.
 *
 * @returns Those that have failed.
 */
async function sendReceipts(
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
