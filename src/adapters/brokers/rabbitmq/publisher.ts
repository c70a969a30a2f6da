/**
 * Publisher with confirms: every message ends as exactly one result, even if the channel fails.
 *
 * Confirms are matched by delivery tag, returns by message id: a return carries no tag, comes before the confirm of
 * its message, and others may come in between. We keep our own window of unconfirmed messages instead of the
 * client's callbacks, because not every release of amqplib calls them when the channel dies (B49).
 *
 * @module
 */

import type {
  ConnectionState,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
} from '../../../contracts/broker/contract.ts'
import { microtask } from '../../../shared/fake-timer-safe-waits.ts'
import { integerOption } from '../../../shared/options.ts'
import { isError } from '../../../shared/unknown-values.ts'
import { reasonOf } from '../kit/error-text.ts'
import { CLOSED_BY_USER, Link } from '../kit/reconnecting-link.ts'
import { settleSoon, type Ticket, Unconfirmed } from '../kit/unconfirmed.ts'
import type { AmqpConfirm, AmqpConfirmChannel, AmqpConnection, AmqpError, AmqpReturn } from './amqp.ts'
import { peerFacts } from './amqp.ts'
import { Channels } from './channels.ts'
import { type Blame, blameOf, isDamagedAddress } from './classify-error.ts'
import { assertTopology } from './declare.ts'
import { ForbiddenTopics } from './forbidden-topics.ts'
import { encode, type WireLimits } from './message.ts'
import type { ConnectOptions } from './options.ts'
import { Nacks } from './repeated-nack-detection.ts'

/** An accepted message, without its content: thousands of them are alive at once. */
interface Entry extends Ticket {
  readonly id: string
  readonly topic: string
  readonly queue: string | undefined
  /** Its topic was forbidden, so it travels alone. */
  readonly isTrial: boolean
  /** Both are 0 until it is written. */
  tag: number
  bytes: number
  /** Why the broker gave it back; its confirm follows. */
  returned: string | undefined
}

interface Waiting {
  readonly entry: Entry
  readonly message: OutgoingMessage
}

const CONFIRMED: PublishResult = { kind: 'confirmed' }
const SOME_MESSAGE: Blame = { kind: 'message' }
const FRAME_BYTES_DEFAULT = 131_072
/** A trial holds later messages up until the window is empty, so none begins behind a message that has waited this long. */
const TRIAL_BEHIND_MS_MAX = 1_000

export class RabbitPublisher implements Publisher {
  readonly #exchange: string
  readonly #options: PublisherOptions
  readonly #connectOptions: ConnectOptions
  readonly #channels: Channels<AmqpConfirmChannel>
  readonly #unconfirmed: Unconfirmed<Entry>
  readonly #link: Link<AmqpConfirmChannel>
  /** Sent and not confirmed, by delivery tag, in the order of sending. */
  readonly #window = new Map<number, Entry>()
  /** Accepted and not yet written, because the write buffer is full or one must travel alone. All are younger than those in the window. */
  readonly #waiting: Waiting[] = []
  readonly #nacks = new Nacks()
  readonly #forbidden = new ForbiddenTopics()
  #channel: AmqpConfirmChannel | undefined
  #lastTag = 0
  /** Highest tag that was confirmed on this channel. */
  #confirmedTag = 0
  #trialTag = 0
  #writable = true
  #limits: WireLimits = { payloadBytesMax: Number.POSITIVE_INFINITY, frameBytesMax: FRAME_BYTES_DEFAULT }
  /** Messages still to be sent one at a time, to find the one that the broker closes the channel for. */
  #suspects = 0
  #closing: Promise<void> | undefined

  constructor(exchange: string, connectOptions: ConnectOptions, options: PublisherOptions) {
    integerOption('publishTimeoutMs', options.publishTimeoutMs, { min: 1, max: 3_600_000, default: 10_000 })
    this.#exchange = exchange
    this.#options = options
    this.#connectOptions = connectOptions
    this.#unconfirmed = new Unconfirmed(options.publishTimeoutMs, (overdue, reason) => this.#onOverdue(overdue, reason))
    this.#channels = new Channels(connectOptions, {
      prefetch: 0,
      isWaiting: () => this.#window.size > 0,
      openChannel: (connection) => connection.createConfirmChannel(),
      setUp: (channel, connection) => this.#setUp(channel, connection),
      onLost: (channel, reason, error) => this.#onLost(channel, reason, error),
    })
    this.#link = new Link(this.#channels, { onState: (state) => this.#onState(state) })
  }

  get state(): ConnectionState {
    return this.#link.state
  }

  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void {
    const { state } = this.#link
    if (state.kind !== 'open' || this.#closing !== undefined) {
      settleSoon(settled, { kind: 'disconnected', reason: state.kind === 'open' ? CLOSED_BY_USER : state.reason })
      return
    }
    const { id, topic, queue } = message
    const reason = this.#forbidden.reasonOf(topic)
    const isTrial = reason !== undefined
    if (isTrial && !this.#takeTrial(topic)) return settleSoon(settled, { kind: 'refused', reason })
    const { deadlineMs } = this.#unconfirmed
    const entry = { settled, deadlineMs, id, topic, queue, isTrial, tag: 0, bytes: 0, returned: undefined }
    this.#unconfirmed.add(entry)
    if (this.#waiting.length === 0 && this.#mayWrite(entry)) this.#write(entry, message)
    else this.#waiting.push({ entry, message })
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#link.opened(signal)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.#unconfirmed.emptied()
    await this.#link.stop()
    await this.#channels.closeConnection()
  }

  async #setUp(channel: AmqpConfirmChannel, connection: AmqpConnection): Promise<void> {
    const { topology } = this.#connectOptions
    await assertTopology(channel, connection, topology)
    const declared = topology.some((item) => item.kind === 'exchange' && item.name === this.#exchange)
    // Publishing to a missing exchange closes the channel at the first message: find out now.
    if (!declared && this.#exchange !== '') await channel.checkExchange(this.#exchange)
    this.#limits = { ...this.#limits, frameBytesMax: peerFacts(connection).frameMax ?? FRAME_BYTES_DEFAULT }
    channel.on('ack', (confirm) => this.#onConfirm(channel, confirm, CONFIRMED))
    channel.on('nack', (confirm) => this.#onConfirm(channel, confirm, { kind: 'refused', reason: NACKED }))
    channel.on('return', (message) => this.#onReturn(channel, message))
    channel.on('drain', () => {
      if (channel !== this.#channel) return
      this.#writable = true
      this.#flush()
    })
    this.#channel = channel
    this.#nacks.forget()
    this.#lastTag = 0
    this.#confirmedTag = 0
    this.#trialTag = 0
    this.#writable = true
  }

  #takeTrial(topic: string): boolean {
    const now = performance.now()
    const [oldest] = this.#window.values()
    const waitedMs = oldest === undefined ? 0 : now - (oldest.deadlineMs - this.#options.publishTimeoutMs)
    return waitedMs < TRIAL_BEHIND_MS_MAX && this.#forbidden.takeTrial(topic, now)
  }

  #mayWrite({ isTrial }: Entry): boolean {
    if (!this.#writable) return false
    return this.#window.size === 0 || !(this.#suspects > 0 || isTrial || this.#trialTag === this.#lastTag)
  }

  #write(entry: Entry, message: OutgoingMessage): void {
    const encoded = encode(message, this.#limits)
    if ('invalid' in encoded) return this.#failSoon(entry, { kind: 'invalid', reason: encoded.invalid })
    const { content, options } = encoded
    try {
      if (this.#channel === undefined) throw new Error('the channel is gone')
      this.#writable = this.#channel.publish(this.#exchange, entry.queue ?? entry.topic, content, options)
      this.#lastTag += 1
      entry.tag = this.#lastTag
      if (entry.isTrial) this.#trialTag = entry.tag
      entry.bytes = content.length
      this.#window.set(entry.tag, entry)
    } catch (error) {
      // A closed channel throws too; the rest are values that AMQP cannot carry.
      const gone = this.#channel === undefined || (isError(error) && error.name === 'IllegalOperationError')
      this.#failSoon(entry, { kind: gone ? 'disconnected' : 'invalid', reason: reasonOf(error) })
    }
  }

  #failSoon(entry: Entry, result: PublishResult): void {
    microtask(() => this.#unconfirmed.settle(entry, result))
  }

  #flush(): void {
    for (let [next] = this.#waiting; next !== undefined && this.#mayWrite(next.entry); [next] = this.#waiting) {
      this.#waiting.shift()
      this.#write(next.entry, next.message)
    }
  }

  #onConfirm(channel: AmqpConfirmChannel, confirm: AmqpConfirm, result: PublishResult): void {
    if (channel !== this.#channel) return
    this.#link.healthy()
    this.#confirmedTag = Math.max(this.#confirmedTag, confirm.deliveryTag)
    if (confirm.multiple) {
      for (const tag of this.#window.keys()) {
        if (tag > confirm.deliveryTag) break
        this.#finish(tag, result)
      }
    } else {
      this.#finish(confirm.deliveryTag, result)
    }
    if (this.#waiting.length > 0) this.#flush()
    if (result !== CONFIRMED) this.#nacks.note(performance.now())
    // With no message in flight, a new channel causes no duplicate.
    if (this.#nacks.needsNewChannel && this.#window.size === 0) this.#channels.replace(KEEPS_NACKING)
  }

  #finish(tag: number, result: PublishResult): void {
    const entry = this.#window.get(tag)
    if (entry === undefined) return
    this.#window.delete(tag)
    if (this.#suspects > 0) this.#suspects -= 1
    if (entry.isTrial) this.#forbidden.allowed(entry.topic)
    const { returned } = entry
    const isReturned = returned !== undefined && result === CONFIRMED
    this.#unconfirmed.settle(entry, isReturned ? { kind: 'returned', reason: returned } : result)
  }

  /** The same id may be on its way twice; returns come in the order of publishing, so the oldest is meant. */
  #onReturn(channel: AmqpConfirmChannel, message: AmqpReturn): void {
    if (channel !== this.#channel) return
    const id = message.properties.messageId
    for (const entry of this.#window.values()) {
      if (entry.returned !== undefined || entry.id !== id) continue
      entry.returned = returnReason(message.fields)
      return
    }
  }

  #onState(state: ConnectionState): void {
    // A blocked broker takes no more messages, but it may still confirm those already written.
    if (state.kind === 'blocked') this.#failWaiting(state.reason)
    this.#options.onState?.(state)
  }

  #onLost(channel: AmqpConfirmChannel, reason: string, error: AmqpError | undefined): void {
    if (channel !== this.#channel) return
    this.#channel = undefined
    const sent = [...this.#window.values()]
    this.#window.clear()
    const faults = this.#blame(sent, reason, error)
    for (const entry of sent) this.#unconfirmed.settle(entry, faults.get(entry) ?? { kind: 'disconnected', reason })
    this.#failWaiting(reason)
  }

  /** The messages that the broker closed the channel for, as far as it can be known. */
  #blame(sent: readonly Entry[], reason: string, error: AmqpError | undefined): Map<Entry, PublishResult> {
    const faults = new Map<Entry, PublishResult>()
    const put = (entry: Entry, kind: 'invalid' | 'refused') => faults.set(entry, { kind, reason })
    const blame = sent.some(({ queue }) => isDamagedAddress(queue, reason)) ? SOME_MESSAGE : blameOf(error)
    if (blame.kind === 'size') {
      this.#limits = { ...this.#limits, payloadBytesMax: blame.bytesMax }
      for (const entry of sent) if (entry.bytes > blame.bytesMax) put(entry, 'invalid')
    } else if (blame.kind === 'topic') {
      this.#forbidden.refused(blame.topic, reason, performance.now())
      for (const entry of sent) if (entry.topic === blame.topic) put(entry, 'refused')
    }
    if (blame.kind === 'none' || faults.size > 0) return faults
    // One of the messages is at fault. Sending them one at a time shows which.
    const [only] = sent
    if (only === undefined || sent.length > 1) {
      this.#suspects = sent.length
    } else {
      put(only, 'invalid')
      this.#suspects = Math.max(0, this.#suspects - 1)
    }
    return faults
  }

  #failWaiting(reason: string): void {
    for (const { entry } of this.#waiting.splice(0)) this.#unconfirmed.settle(entry, { kind: 'disconnected', reason })
  }

  /**
   * If the channel works and one queue does not confirm, only that queue's messages fail, and the connection stays. A blocked
   * one stays too, because a new one would be blocked as well. Late confirms are ignored.
   */
  #onOverdue(overdue: readonly Entry[], reason: string): void {
    for (const entry of overdue) {
      const { state } = this.#link
      if (entry.isTrial && entry.tag !== 0) this.#forbidden.allowed(entry.topic)
      const isOvertaken = entry.tag !== 0 && entry.tag < this.#confirmedTag
      if (!isOvertaken && state.kind !== 'blocked') return this.#channels.abandon(reason)
      this.#window.delete(entry.tag)
      if (isOvertaken) this.#unconfirmed.settle(entry, { kind: 'refused', reason: OVERTAKEN })
      else if (state.kind === 'blocked') {
        this.#unconfirmed.settle(entry, { kind: 'disconnected', reason: `${reason}; ${state.reason}` })
      }
    }
    // A trial may have waited for the last of these.
    if (this.#link.state.kind === 'open') this.#flush()
  }
}

const OVERTAKEN = 'not confirmed in time, and later messages were: its queue does not answer'
const KEEPS_NACKING = 'the channel is replaced, because the broker keeps nacking'
const NACKED = 'nacked by the broker: a queue is full or could not store it'

function returnReason(fields: object): string {
  const text: unknown = Reflect.get(fields, 'replyText')
  return `unroutable: ${typeof text === 'string' ? text.slice(0, 100) : 'returned by the broker'}`
}
