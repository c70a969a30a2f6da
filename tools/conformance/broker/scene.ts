/**
 * Scene: the set-up of one case, and the steps that cases share. It closes what the case has opened, also after a failure.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type {
  Delivery,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
  Source,
  Subscription,
  SubscriptionOptions,
} from '../../../src/contracts/broker/contract.ts'
import { bounded, pause } from '../../../src/shared/waiting.ts'
import type { BrokerSetup } from './harness.ts'
import type { Traits } from './traits.ts'

/** A case, before it is bound to the traits of a broker. */
export interface Claim {
  readonly name: string
  readonly needs?: string
  /** Default: the claim holds for every broker. */
  readonly when?: (traits: Traits) => boolean
  /** The traits that decide how much the case checks. Its name shows those that differ from their defaults. */
  readonly relaxedBy?: readonly (keyof Traits)[]
  run(scene: Scene): Promise<void>
}

/** A subscription, and the calls of its callbacks in order. */
export interface Reader {
  readonly subscription: Subscription
  readonly deliveries: readonly Delivery[]
  readonly lost: readonly Delivery[]
  readonly states: readonly string[]
  /** Waits until exactly `count` deliveries have arrived in all. */
  readonly has: (count: number) => Promise<void>
}

export class Scene {
  readonly setup: BrokerSetup
  readonly traits: Traits
  readonly #parts: { close(): Promise<void> }[] = []

  constructor(setup: BrokerSetup, traits: Traits) {
    this.setup = setup
    this.traits = traits
  }

  get publishTimeoutMs(): number {
    return Math.ceil(this.traits.timeoutMs / 3)
  }

  signal(): AbortSignal {
    return AbortSignal.timeout(this.traits.timeoutMs)
  }

  /** A publisher that is ready. */
  async publisher(options: Partial<PublisherOptions> = {}): Promise<Publisher> {
    const publisher = this.owns(
      this.setup.broker.openPublisher({ publishTimeoutMs: this.publishTimeoutMs, ...options }),
    )
    await publisher.ready(this.signal())
    return publisher
  }

  /** Publishes `count` messages of the topic `t`, and returns their ids in order. */
  async fill(count: number, members: Partial<OutgoingMessage> = {}): Promise<readonly string[]> {
    const publisher = await this.publisher()
    const sent = this.messages(count, 't', members)
    for (const kind of await kindsOf(publisher, sent)) assert.equal(kind, 'confirmed')
    await publisher.close()
    return sent.map(({ id }) => id)
  }

  /** Fewer than `count` if the traits allow no more. */
  messages(count: number, topic: string, members: Partial<OutgoingMessage> = {}): OutgoingMessage[] {
    return Array.from({ length: Math.min(count, this.traits.messagesMax) }, () => message(topic, members))
  }

  async read(source: Source, prefetch: number, onPart?: SubscriptionOptions['onPart']): Promise<Reader> {
    const deliveries: Delivery[] = []
    const lost: Delivery[] = []
    const states: string[] = []
    const options: SubscriptionOptions = {
      prefetch,
      onDelivery: (delivery) => void deliveries.push(delivery),
      onLost: (gone) => void lost.push(...gone),
      onState: ({ kind }) => void states.push(kind),
      ...(onPart && { onPart }),
    }
    const subscription = this.owns(await source.subscribe(options, this.signal()))
    const has = (count: number) =>
      this.eventually(
        () => `${count} deliveries, but ${deliveries.length}`,
        () => deliveries.length === count,
      )
    return { subscription, deliveries, lost, states, has }
  }

  /** Acknowledges deliveries as they arrive, until each of `ids` has. */
  async drain({ subscription, deliveries }: Reader, ids: readonly string[]): Promise<void> {
    const missing = new Set<string | undefined>(ids)
    let seen = 0
    await this.eventually(
      () => `every message, but ${missing.size} are missing`,
      () => {
        const fresh = deliveries.slice(seen)
        seen += fresh.length
        subscription.ack(fresh)
        for (const { messageId } of fresh) missing.delete(messageId)
        return missing.size === 0
      },
    )
  }

  /** For messages without an ordering key: the order counts only if the broker keeps it. */
  assertIds(deliveries: readonly Delivery[], ids: readonly (string | undefined)[]): void {
    if (this.traits.order === 'all') assert.deepEqual(idsOf(deliveries), ids)
    else assertSameIds(deliveries, ids)
  }

  assertRedelivered(deliveries: readonly Delivery[]): void {
    assert.ok(!this.traits.marksRedeliveries || deliveries.every(({ redelivered }) => redelivered))
  }

  /** Polls until the condition holds; fails the case after `timeoutMs`. */
  async eventually(what: string | (() => string), holds: () => boolean | Promise<boolean>): Promise<void> {
    const { timeoutMs } = this.traits
    const deadline = performance.now() + timeoutMs
    while (!(await holds())) {
      if (performance.now() > deadline) {
        assert.fail(`not within ${timeoutMs} ms: ${typeof what === 'string' ? what : what()}`)
      }
      await pause(5)
    }
  }

  /** Leaves time for a delivery that must not arrive, if no event can prove its absence. */
  quiet(): Promise<void> {
    return pause(this.traits.quietMs)
  }

  owns<Part extends { close(): Promise<void> }>(part: Part): Part {
    this.#parts.push(part)
    return part
  }

  async close(): Promise<void> {
    const closing = Promise.allSettled(this.#parts.map(async (part) => await part.close()))
    await bounded(closing, this.traits.timeoutMs)
    await this.setup.close()
  }
}

let messages = 0

/** A message with an id of its own. */
export function message(topic: string, members: Partial<OutgoingMessage> = {}): OutgoingMessage {
  messages += 1
  return {
    id: `message-${messages}-${Math.random().toString(36).slice(2)}`,
    topic,
    orderingKey: null,
    payload: `{"number":${messages}}`,
    contentType: 'application/json',
    headers: {},
    createdAtMs: 1_700_000_000_000 + messages,
    ...members,
  }
}

/** Publishes one message and waits for its result; a second result of the same message fails the case. */
export function publish(publisher: Publisher, outgoing: OutgoingMessage): Promise<PublishResult> {
  return new Promise((resolve, reject) => {
    let results = 0
    let returned = false
    publisher.publish(outgoing, (result) => {
      results += 1
      if (!returned) reject(new assert.AssertionError({ message: 'settled was called before publish returned' }))
      if (results > 1) reject(new assert.AssertionError({ message: 'settled was called twice' }))
      // Results that follow in the same turn must still be seen.
      setImmediate(() => resolve(result))
    })
    returned = true
  })
}

/** Publishes all in one turn. */
export function kindsOf(publisher: Publisher, sent: readonly OutgoingMessage[]): Promise<PublishResult['kind'][]> {
  return Promise.all(sent.map(async (each) => (await publish(publisher, each)).kind))
}

export function idsOf(deliveries: readonly Delivery[]): (string | undefined)[] {
  return deliveries.map(({ messageId }) => messageId)
}

/** In any order. */
export function assertSameIds(deliveries: readonly Delivery[], ids: readonly (string | undefined)[]): void {
  assert.deepEqual(idsOf(deliveries).map(String).toSorted(), ids.map(String).toSorted())
}
