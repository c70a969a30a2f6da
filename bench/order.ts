/**
 * Order: a relay and a consumer with default options, against the same without order, by the number of keys.
 *
 * @module
 */

import { brokerAt, sourceAt } from './adapters.ts'
import { startDatabase } from './database.ts'
import { median, quartiles } from './paired.ts'
import { applyOne, PROJECTION } from './projection.ts'
import { startBenchRabbit } from './rabbitmq.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const RESULTS = [
  { name: 'order-relay-distinct', keys: 1_000_000, count: 10_000, limit: 0.9 },
  { name: 'order-relay-20', keys: 20, count: 3_000 },
  { name: 'order-relay-1', keys: 1, count: 1_000 },
  { name: 'order-consumer-distinct', keys: 1_000_000, count: 2_000, limit: 0.9 },
  { name: 'order-consumer-1', keys: 1, count: 1_000 },
]

const FILL = `insert into effectively_once.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers)
  select 0, gen_random_uuid(), $1, 'k-' || n % $2, json_build_object('orderId', n, 'customer', repeat('x', 150), 'amountCents', 1),
    'text', 'application/json', '{}'
  from generate_series(1, $3::int) n`

export async function orderSuite({ say, only, pairs = 9, messages }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  const broker = await startBenchRabbit().catch(async (error: unknown) => {
    await database.stop()
    throw error
  })
  try {
    const pool = database.pool({ pipeline: true, max: 10 })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    await pool.query(PROJECTION)

    async function rateOf(isRelay: boolean, keys: number, count: number, isOrdered: boolean): Promise<number> {
      const queue = await broker.queue()
      const [published, applied] = [countdown(count), countdown(count)]
      const relay = once.relay({
        broker: brokerAt(broker.url),
        strictOrder: isRelay && isOrdered ? undefined : false,
        onEvent: (event) => published.count(event.event === 'published' ? event.count : 0),
      })
      const consumer = once.consumer({
        name: 'bench',
        source: sourceAt(broker.url, queue),
        handle: applyOne,
        orderBy: isOrdered ? undefined : false,
        onEvent: (event) => applied.count(event.event === 'applied' ? 1 : 0),
      })
      await pool.query('vacuum effectively_once.outbox')
      await relay.start()
      await pool.query(FILL, [queue, keys, count])
      once.wake()
      let rate = await published.rate()
      if (!isRelay) rate = await consumer.start().then(applied.rate)
      await Promise.all([relay.stop(), consumer.stop()])
      await broker.remove(queue)
      return rate
    }

    const results: Result[] = []
    for (const { name, keys, count, limit } of RESULTS.filter((one) => (only ?? one.name) === one.name)) {
      const [own, base]: [number[], number[]] = [[], []]
      // The first pair warms up.
      for (let pair = -1; pair < pairs; pair++) {
        for (const isOrdered of pair % 2 === 0 ? [true, false] : [false, true]) {
          const rate = await rateOf(name.includes('relay'), keys, messages ?? count, isOrdered)
          if (pair >= 0) (isOrdered ? own : base).push(rate)
        }
      }
      const ratios = own.map((rate, pair) => rate / (base[pair] ?? rate))
      const ratio = median(ratios)
      const figures = { value: median(own), baseline: median(base), ratio, quartiles: quartiles(ratios), pairs }
      const goal = limit === undefined ? {} : { limit, ok: ratio >= limit }
      results.push(valueResult({ name, unit: 'messages/s', direction: 'higher', ...figures, ...goal }, say))
    }
    return { durable: database.durable, versions: { postgresql: database.version, rabbitmq: broker.version }, results }
  } finally {
    await broker.stop()
    await database.stop()
  }
}

/** `rate` waits for the last message, and returns the messages a second since its call. */
function countdown(total: number): { count: (more: number) => void; rate: () => Promise<number> } {
  let left = total
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  return {
    count(more) {
      left -= more
      if (left <= 0) end()
    },
    async rate() {
      const startedAt = performance.now()
      await ended
      return (1_000 * total) / (performance.now() - startedAt)
    },
  }
}
