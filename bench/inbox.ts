/**
 * Inbox: a full queue applied once to a projection, against consuming and acknowledging it.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import type { ConsumerEvent } from '../src/domain/inbox/events.ts'
import type { LiveConsumerOptions } from '../src/domain/inbox/options.ts'
import type { LiveOnce } from '../src/once/once-type.ts'
import { sourceAt } from './adapters.ts'
import type { BenchBroker } from './broker.ts'
import { startChild } from './children.ts'
import { type BenchDatabase, startDatabase } from './database.ts'
import { startBenchKafka } from './kafka.ts'
import { MessageCosts } from './message-cost.ts'
import { BACKLOG_POLL_MS, CONCURRENCY, PREFETCH, prepareMessages, prepareParts } from './messages.ts'
import { median, quartiles } from './paired.ts'
import { applyBatch, applyOne, insertOne, PROJECTION } from './projection.ts'
import { startBenchRabbit } from './rabbitmq.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

interface Bench {
  readonly database: BenchDatabase
  readonly broker: BenchBroker
  readonly pool: pg.Pool
  readonly once: LiveOnce<pg.PoolClient>
}

/** Consumes the whole queue and returns messages a second. */
type Consume = (bench: Bench, queue: string, count: number) => Promise<number>

/** The consumer's default: two batches in progress, and as many messages again on their way. */
const BATCH = { batchMax: 500, prefetch: 2_000 }

export async function inboxSuite(options: SuiteOptions): Promise<SuiteResult> {
  const { only } = options
  const database = await startDatabase()
  let broker: BenchBroker | undefined
  try {
    broker = await (options.broker === 'kafka' ? startBenchKafka() : startBenchRabbit())
    const pool = database.pool({ pipeline: true, max: CONCURRENCY + 5 })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    await pool.query(PROJECTION)
    const bench: Bench = { database, broker, pool, once }
    const results: Result[] = []
    const wanted = (name: string) => only === undefined || only === name
    if (wanted('inbox-batch')) {
      const limit = options.broker === 'kafka' ? 0.13 : 0.42
      results.push(await compared(bench, options, 'inbox-batch', 60_000, inBatches, acknowledgeAll, limit))
    }
    if (wanted('inbox-batch-500')) {
      results.push(await compared(bench, options, 'inbox-batch-500', 60_000, inSmallBatches, acknowledgeAll, undefined))
    }
    if (wanted('inbox-each')) {
      const limit = options.broker === 'kafka' ? 0.37 : 0.68
      results.push(await compared(bench, options, 'inbox-each', 10_000, oneByOne, bareTransactions, limit))
    }
    if (wanted('inbox-rss')) results.push(await memory(bench, options))
    return {
      durable: database.durable,
      versions: { postgresql: database.version, [broker.name]: broker.version },
      results,
    }
  } finally {
    await broker?.stop()
    await database.stop()
  }
}

async function compared(
  bench: Bench,
  { say, pairs = 5, messages: limited }: SuiteOptions,
  name: string,
  full: number,
  candidate: Consume,
  baseline: Consume,
  limit: number | undefined,
): Promise<Result> {
  const count = Math.min(full, limited ?? full)
  const [ownCosts, baseCosts] = [new MessageCosts(bench), new MessageCosts(bench)]
  const run = async (consume: Consume, costs = new MessageCosts(bench)): Promise<number> => {
    const queue = await bench.broker.queue()
    await bench.broker.publishAll(queue, prepareMessages(count))
    await bench.database.settle()
    const rate = await costs.measure(count, () => consume(bench, queue, count))
    await bench.broker.remove(queue)
    return rate
  }
  // Rows of an earlier measurement would slow this one: after a checkpoint each page of a large index is logged whole.
  await bench.pool.query('truncate effectively_once.inbox, projection')
  // A whole run warms each side up, because code that runs once for a batch is compiled late.
  await run(baseline)
  await run(candidate)
  const own: number[] = []
  const base: number[] = []
  const control: number[] = []
  for (let pair = 0; pair < pairs; pair++) {
    const first = await run(baseline, baseCosts)
    own.push(await run(candidate, ownCosts))
    const second = await run(baseline, baseCosts)
    base.push((first + second) / 2)
    control.push(second / first)
    say(`  ${name}: ${Math.round(own.at(-1) ?? 0)}/s, baseline ${Math.round(first)}/s and ${Math.round(second)}/s`)
  }
  const ratios = own.map((rate, pair) => rate / (base[pair] ?? rate))
  const ratio = median(ratios)
  say(`  CPU a message, ${name}: ${ownCosts.toString()}`)
  say(`  CPU a message, baseline: ${baseCosts.toString()}`)
  return valueResult(
    {
      name,
      value: median(own),
      unit: 'messages/s',
      direction: 'higher',
      baseline: median(base),
      ratio,
      quartiles: quartiles(ratios),
      pairs,
      controlRatio: median(control),
      ...(limit === undefined ? {} : { limit, ok: ratio >= limit }),
    },
    say,
  )
}

const inBatches: Consume = (bench, queue, count) =>
  throughConsumer(bench, queue, count, { handleBatch: applyBatch, ...BATCH })

/** The same prefetch as the baseline. */
const inSmallBatches: Consume = (bench, queue, count) =>
  throughConsumer(bench, queue, count, { handleBatch: applyBatch, batchMax: 250, prefetch: PREFETCH })

const oneByOne: Consume = (bench, queue, count) =>
  throughConsumer(bench, queue, count, { handle: applyOne, concurrency: CONCURRENCY, prefetch: PREFETCH })

async function throughConsumer(
  { once, broker, pool }: Bench,
  queue: string,
  count: number,
  handling: Pick<
    LiveConsumerOptions<pg.PoolClient>,
    'handle' | 'handleBatch' | 'batchMax' | 'concurrency' | 'prefetch'
  >,
): Promise<number> {
  const before = await projected(pool)
  let applied = 0
  const { promise: all, resolve: done } = Promise.withResolvers<void>()
  const consumer = once.consumer({
    name: 'bench',
    source: sourceAt(broker.url, queue),
    onEvent: (event: ConsumerEvent) => {
      if (event.event === 'applied') applied += 1
      if (applied >= count) done()
    },
    // Kafka marks no redelivery, so its handlers should wait for the verdict.
    eager: broker.name === 'kafka',
    ...handling,
  })
  const startedAt = performance.now()
  await consumer.start()
  await all
  const seconds = (performance.now() - startedAt) / 1_000
  await consumer.stop()
  const after = await projected(pool)
  if (after - before !== count) throw new Error(`${after - before} rows were projected for ${count} messages`)
  return count / seconds
}

async function projected(pool: pg.Pool): Promise<number> {
  const { rows } = await pool.query('select count(*)::int as n from projection')
  return rows[0].n
}

const acknowledgeAll: Consume = (bench, queue, count) => bench.broker.consumeAll(queue, count)

const bareTransactions: Consume = (bench, queue, count) =>
  bench.broker.consumeAll(queue, count, async (body) => {
    const client = await bench.pool.connect()
    await client.query('begin')
    await client.query(insertOne(JSON.parse(body.toString())))
    await client.query('commit')
    client.release()
  })

async function memory(bench: Bench, { say, messages: count = bench.broker.backlog }: SuiteOptions): Promise<Result> {
  const queue = await bench.broker.queue()
  for (const part of prepareParts(count)) await bench.broker.publishAll(queue, part)
  say(`  inbox-rss: ${count} messages wait`)
  const before = await projected(bench.pool)
  const child = await startChild('consumer', bench.database.url, bench.broker.url, queue)
  try {
    while ((await projected(bench.pool)) - before < count) await sleep(BACKLOG_POLL_MS)
    const peak = await child.stop()
    return valueResult(
      {
        name: 'inbox-rss',
        value: peak,
        unit: 'MiB',
        direction: 'lower',
        quartiles: [peak, peak],
        pairs: 1,
        limit: 200,
      },
      say,
    )
  } finally {
    child.kill()
    await bench.broker.remove(queue)
  }
}
