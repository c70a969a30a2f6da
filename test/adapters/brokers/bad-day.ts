/** A fault stays where it is: the claims about a relay that each broker's `bad-day.release.test.ts` runs. */
import { randomUUID } from 'node:crypto'
import { expect, type TestContext, test } from 'vitest'
import { type Broker, createOnce, type RelayEvent } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'

export const GOOD = 'known.good'
export const BAD = 'known.bad'
const WAIT_MS = 180_000

/** `silent`: connections are accepted and get no answer. `forbidden` and `refusing` concern only the destination of `BAD`. */
export type Fault = 'silent' | 'forbidden' | 'forbidden elsewhere' | 'refusing' | 'slow'

export interface BadDay {
  /** It sends `GOOD` and `BAD` to destinations of their own. */
  readonly broker: Broker
  /** The ids that the broker has stored for a topic, in its order. */
  stored(topic: string): Promise<readonly string[]>
  /** Whether a silent connection has been made. */
  isAwaited(): boolean
  /** Ends the fault. Silent connections stay silent. */
  mend(): Promise<void>
}

type Open = (fault: Fault, context: TestContext) => Promise<BadDay>

/** @param more - `forbidden elsewhere`: the destination of `BAD` needs a broker of its own, behind `routeByTopic`. */
export function badDayClaims(open: Open, more: readonly Fault[] = []): void {
  async function scene(fault: Fault, context: TestContext, strictOrder = true) {
    const day = await open(fault, context)
    const once = createOnce({ store: memory(), quiet: true })
    const events: RelayEvent[] = []
    const onEvent = (event: RelayEvent) => void events.push(event)
    const backoff = { minMs: 100, maxMs: 1_000 }
    const relay = once.relay({ broker: day.broker, pollMs: 100, backoff, strictOrder, onEvent })
    context.onTestFinished(() => relay.stop())
    const add = async (count: number, topicOf: (n: number) => string, keyOf: (n: number) => string, text = '') => {
      const messages = Array.from({ length: count }, (_, n) => ({
        topic: topicOf(n),
        orderingKey: keyOf(n),
        payload: text,
      }))
      const operation = { scope: 'shop', key: randomUUID(), payload: null }
      const ids = (await once.transaction(operation, ({ outbox }) => outbox.add(messages))).value ?? []
      return (topic: string) => ids.filter((_, n) => topicOf(n) === topic)
    }
    const published = (count: number) => {
      const sum = () => events.reduce((all, one) => all + (one.event === 'published' ? one.count : 0), 0)
      return eventually(`${count} messages are published`, () => sum() >= count, WAIT_MS)
    }
    const waitingTopics = () => new Set(events.flatMap((one) => (one.event === 'waiting' ? [one.topic] : [])))
    return { day, relay, add, published, waitingTopics }
  }

  test('while an address is silent the application commits, and the relay goes on with a new connection', async (context) => {
    const { day, relay, add, published } = await scene('silent', context)
    await relay.start()
    const first = await add(1, () => GOOD, String)
    await eventually('the relay waits for an answer', () => day.isAwaited(), WAIT_MS)
    const later = await add(20, () => GOOD, String)
    expect(await day.stored(GOOD)).toEqual([])
    await day.mend()
    await published(21)
    expect(new Set(await day.stored(GOOD))).toEqual(new Set([...first(GOOD), ...later(GOOD)]))
  })

  test.for<Fault>(['forbidden', 'refusing', ...more])(
    'beside a destination that is %s, each message of another one is sent once',
    async (fault, context) => {
      const { day, relay, add, published, waitingTopics } = await scene(fault, context)
      await relay.start()
      // The first refusal of RabbitMQ closes the channel, which may repeat the messages in flight.
      const first = await add(1, () => BAD, String)
      await eventually('the first message waits', () => waitingTopics().has(BAD), WAIT_MS)
      const ids = await add(
        600,
        (n) => (n % 3 === 2 ? BAD : GOOD),
        (n) => `key-${n}`,
      )
      await published(400)
      expect((await day.stored(GOOD)).toSorted()).toEqual(ids(GOOD).toSorted())
      expect(waitingTopics()).toEqual(new Set([BAD]))
      await day.mend()
      await published(601)
      expect(new Set(await day.stored(BAD))).toEqual(new Set([...first(BAD), ...ids(BAD)]))
    },
  )

  // With `strictOrder` each message waits for the answer to the one before it, so only the first case fills whole requests.
  test.for([
    ['many small', 1_500, '', false],
    ['small', 200, '', true],
    ['large', 100, 'x'.repeat(90_000), true],
  ] as const)(
    'on a slow broker, %s messages of one key are sent once and in order',
    async ([, count, text, strictOrder], context) => {
      const { day, relay, add, published, waitingTopics } = await scene('slow', context, strictOrder)
      const ids = await add(
        count,
        () => GOOD,
        () => 'busy',
        text,
      )
      await relay.start()
      await published(count)
      expect([await day.stored(GOOD), waitingTopics()]).toEqual([ids(GOOD), new Set()])
    },
  )
}
