/**
 * Publisher: sends batches to a queue or a topic, and gives each entry its own result.
 *
 * @module
 */

import type { Broker, OutgoingMessage, PublishResult } from '../../../contracts/broker/contract.ts'
import { batchPublisher, type Sender } from '../kit/batch-publisher.ts'
import { type IsUnread, SubscriptionChecks } from '../kit/subscription-checks.ts'
import { advise, type Failure, failureOf, failuresIn, type Request } from './classify-error.ts'
import { type AwsBatchResult, type AwsCallOptions, type AwsClient, BATCH_MAX, callWithin, sendsOnce } from './client.ts'
import { nameOf, toWire, type Wire } from './message.ts'
import { checkedAddress } from './options.ts'
import { sendUntilDone } from './retry-failed-entries.ts'

/** What differs between SQS and SNS. */
export interface Service {
  readonly name: 'sqs' | 'sns'
  readonly option: 'queueUrl' | 'topicArn'
  readonly action: string
  /** The id of an entry is its position. */
  send(address: string, batch: readonly Wire[], options: AwsCallOptions): Promise<AwsBatchResult>
  /** Rejects if the destination is missing or AWS cannot be reached. */
  check(address: string, signal: AbortSignal): Promise<unknown>
  readonly isUnread?: IsUnread
}

type Send = (batch: readonly Wire[]) => Promise<AwsBatchResult>

type Entry = Wire & { readonly atMostOnce: boolean }

/** The highest `MaximumMessageSize` of a queue or topic. */
const MESSAGE_BYTES_MAX = 1_048_576
/** Below the default limit of SNS, with room for the attributes that tracers add. */
const BATCH_BYTES_MAX = 250_000
/** For each destination. The SDK has 50 sockets by default. */
const REQUESTS_MAX = 10
const CONFIRMED: PublishResult = { kind: 'confirmed' }

export function awsBroker(
  client: AwsClient,
  service: Service,
  given: string | ((message: OutgoingMessage) => string),
): Broker {
  const checked = (address: unknown) => checkedAddress(service.name, service.option, address)
  const fixed = typeof given === 'function' ? undefined : checked(given)
  let isOnce = false
  // The SDK shows its settings only as promises.
  const knowing = sendsOnce(client).then(
    (once) => {
      isOnce = once
    },
    () => {},
  )
  const senderFor = (publishTimeoutMs: number, checks?: SubscriptionChecks): Sender<AbortSignal, Entry> => ({
    get sendsOnce() {
      return isOnce
    },
    batchMax: BATCH_MAX,
    batchBytesMax: BATCH_BYTES_MAX,
    requestsMax: REQUESTS_MAX,
    async connect({ signal }) {
      await knowing
      if (fixed !== undefined) await service.check(fixed, signal)
      return signal
    },
    async close() {},
    encode(message) {
      const destination = typeof given === 'function' ? checked(given(message)) : given
      const wire = toWire(message, destination)
      const { bytes } = wire
      if (bytes > MESSAGE_BYTES_MAX)
        throw new Error(`MessageTooLong: ${bytes} bytes, and AWS takes ${MESSAGE_BYTES_MAX}`)
      return { wire: { ...wire, atMostOnce: message.atMostOnce === true }, destination, bytes }
    },
    async send(connection, batch, { destination, signal }) {
      const refusal = checks && (await checks.refusalOf(destination, connection))
      if (refusal !== undefined) return batch.map(() => refusal)
      // A dead socket is an outage. Left to the kit's deadline, it would count against its messages.
      const timeoutMs = Math.ceil(publishTimeoutMs / 2)
      const send: Send = (wires) => callWithin(timeoutMs, signal, (call) => service.send(destination, wires, call))
      const request: Request = [service.action, destination]
      // Meanwhile the kit holds later messages of the same keys back, so throttling slows the relay and keeps the order.
      const failed = await sendUntilDone(batch, (open) => sendOnce(send, request, open), mayRepeat, signal)
      return batch.map((entry) => resultOf(failed.get(entry), fixed !== undefined))
    },
  })
  return {
    name: service.name,
    destinations: fixed === undefined ? undefined : [`${service.name} "${nameOf(fixed)}"`],
    advise,
    refusesAtMostOnce: () => !isOnce,
    openPublisher(options) {
      const checks = service.isUnread && new SubscriptionChecks(service.isUnread, options.publishTimeoutMs)
      return batchPublisher(senderFor(options.publishTimeoutMs, checks), options)
    },
  }
}

/** After an error of the service, the message may be stored. */
function mayRepeat({ kind }: Failure, entry: Entry): boolean {
  return kind === 'passing' && !entry.atMostOnce
}

/** One bad entry can fail a whole request, of which AWS then stores nothing. Sent alone, it fails alone. */
async function sendOnce(send: Send, request: Request, batch: readonly Wire[]): Promise<(Failure | undefined)[]> {
  try {
    return failuresIn(await send(batch), batch.length, request)
  } catch (error) {
    const failure = failureOf(error, request)
    if (batch.length === 1 || !isAboutMessage(failure)) return batch.map(() => failure)
  }
  const failures: (Failure | undefined)[] = []
  for (const wire of batch) {
    const last = failures.at(-1)
    // A later message must not overtake one that will be sent again.
    failures.push(last === undefined || isAboutMessage(last) ? (await sendOnce(send, request, [wire]))[0] : last)
  }
  return failures
}

function isAboutMessage({ kind }: Failure): boolean {
  return kind === 'invalid' || kind === 'refused'
}

/** A failure of the only destination is an outage: the rows keep their places. One of several must not stop the others. */
function resultOf(failure: Failure | undefined, isOnlyDestination: boolean): PublishResult {
  if (failure === undefined) return CONFIRMED
  const { kind, reason } = failure
  if (kind === 'invalid' || kind === 'refused') return { kind, reason }
  if (isOnlyDestination || kind === 'unanswered' || kind === 'login') return { kind: 'disconnected', reason }
  return { kind: kind === 'missing' ? 'returned' : 'refused', reason }
}
