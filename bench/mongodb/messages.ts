/**
 * Relay and inbox on MongoDB, with the baselines of ../relay.ts and ../inbox.ts.
 *
 * @module
 */

import { brokerAt, sourceAt } from '../adapters.ts'
import type { BenchBroker } from '../broker.ts'
import { startBenchKafka } from '../kafka.ts'
import { MessageCosts } from '../message-cost.ts'
import { CONCURRENCY, PREFETCH, prepareMessages } from '../messages.ts'
import { median, quartiles } from '../paired.ts'
import { startBenchRabbit } from '../rabbitmq.ts'
import { type Result, valueResult } from '../report.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { type BenchMongo, bareTransaction, type Shop, shopOn, withMongo } from './database.ts'

const MESSAGES_AT_ONCE = 2_000

interface Bench extends Shop {
  readonly database: BenchMongo
  readonly broker: BenchBroker
}

/** Prepares a run on an empty queue. The run returns messages a second. */
type Side = (bench: Bench, queue: string, count: number) => Promise<() => Promise<number>>

interface Comparison {
  readonly name: string
  readonly count: number
  readonly candidate: Side
  readonly baseline: Side
  readonly limit?: number
}

export function relaySuite(options: SuiteOptions): Promise<SuiteResult> {
  const name = `relay-${options.broker ?? 'rabbitmq'}`
  return suite(options, [{ name, count: 100_000, candidate: throughRelay, baseline: fromMemory, limit: 0.35 }])
}

export function inboxSuite(options: SuiteOptions): Promise<SuiteResult> {
  return suite(options, [
    { name: 'inbox-batch', count: 60_000, candidate: throughConsumer('batch'), baseline: acknowledgeAll },
    { name: 'inbox-each', count: 10_000, candidate: throughConsumer('each'), baseline: bareTransactions },
  ])
}

function suite(options: SuiteOptions, comparisons: readonly Comparison[]): Promise<SuiteResult> {
  return withMongo('one', async (database) => {
    const broker = await (options.broker === 'kafka' ? startBenchKafka() : startBenchRabbit())
    try {
      const bench = { database, broker, ...(await shopOn(database.client.db('shop'))) }
      const results: Result[] = []
      for (const one of comparisons) {
        if ((options.only ?? one.name) === one.name) results.push(await compared(bench, options, one))
      }
      return { results, versions: { [broker.name]: broker.version } }
    } finally {
      await broker.stop()
    }
  })
}

async function compared(
  bench: Bench,
  { say, pairs = 3, messages = Infinity }: SuiteOptions,
  { name, count: full, candidate, baseline, limit }: Comparison,
): Promise<Result> {
  const count = Math.min(full, messages)
  const [ownCosts, baseCosts] = [new MessageCosts(bench), new MessageCosts(bench)]
  const run = async (side: Side, costs = new MessageCosts(bench)): Promise<number> => {
    const queue = await bench.broker.queue()
    const prepared = await side(bench, queue, count)
    await bench.database.settle()
    const rate = await costs.measure(count, prepared)
    await bench.broker.remove(queue)
    return rate
  }
  // A whole run warms each side up, because code that runs once for a batch is compiled late.
  await run(baseline)
  await run(candidate)
  const rounds: { own: number; base: number; control: number }[] = []
  for (let pair = 0; pair < pairs; pair++) {
    const [first, own, second] = [
      await run(baseline, baseCosts),
      await run(candidate, ownCosts),
      await run(baseline, baseCosts),
    ]
    rounds.push({ own, base: (first + second) / 2, control: second / first })
    say(`  ${name}: ${Math.round(own)}/s, baseline ${Math.round(first)}/s and ${Math.round(second)}/s`)
  }
  say(`  CPU a message, ${name}: ${ownCosts.toString()}`)
  say(`  CPU a message, baseline: ${baseCosts.toString()}`)
  const ratios = rounds.map(({ own, base }) => own / base)
  const ratio = median(ratios)
  return valueResult(
    {
      name,
      value: median(rounds.map(({ own }) => own)),
      unit: 'messages/s',
      direction: 'higher',
      baseline: median(rounds.map(({ base }) => base)),
      ratio,
      quartiles: quartiles(ratios),
      pairs,
      controlRatio: median(rounds.map(({ control }) => control)),
      ...(limit === undefined ? {} : { limit, ok: ratio >= limit }),
    },
    say,
  )
}

function rateSince(startedAt: number, count: number): number {
  return (1_000 * count) / (performance.now() - startedAt)
}

const fromMemory: Side = async ({ broker }, queue, count) => {
  const messages = prepareMessages(count)
  return async () => {
    const startedAt = performance.now()
    await broker.publishAll(queue, messages)
    return rateSince(startedAt, count)
  }
}

/** The time counts from the lane's acquisition, so that connecting is left out as in the baseline. */
const throughRelay: Side = async ({ db, once, broker }, topic, count) => {
  const messages = prepareMessages(count).map(({ id, key, body }) => ({
    id,
    topic,
    orderingKey: key,
    payload: JSON.parse(body.toString()),
  }))
  for (let from = 0; from < count; from += MESSAGES_AT_ONCE) {
    await bareTransaction(db, (session) => once.in(session).outbox.add(messages.slice(from, from + MESSAGES_AT_ONCE)))
  }
  return async () => {
    let [startedAt, published] = [0, 0]
    const { promise: rate, resolve: done } = Promise.withResolvers<number>()
    const relay = once.relay({
      broker: brokerAt(broker.url),
      onEvent: (event) => {
        if (event.event === 'laneAcquired') startedAt ||= performance.now()
        if (event.event === 'published') published += event.count
        if (published >= count) done(rateSince(startedAt, count))
      },
    })
    await relay.start()
    const measured = await rate
    await relay.stop()
    return measured
  }
}

const acknowledgeAll: Side = async ({ broker }, queue, count) => {
  await broker.publishAll(queue, prepareMessages(count))
  return () => broker.consumeAll(queue, count)
}

const bareTransactions: Side = async ({ broker, db, orders }, queue, count) => {
  await broker.publishAll(queue, prepareMessages(count))
  const apply = async (body: Buffer) => {
    await bareTransaction(db, (session) => orders.insertOne(JSON.parse(body.toString()), { session }))
  }
  return () => broker.consumeAll(queue, count, apply)
}

function throughConsumer(mode: 'batch' | 'each'): Side {
  return async ({ once, broker, orders }, queue, count) => {
    await broker.publishAll(queue, prepareMessages(count))
    const before = await orders.estimatedDocumentCount()
    return async () => {
      let applied = 0
      const { promise: all, resolve: done } = Promise.withResolvers<void>()
      const consumer = once.consumer({
        name: 'bench',
        source: sourceAt(broker.url, queue),
        onEvent: ({ event }) => {
          if (event === 'applied' && ++applied >= count) done()
        },
        ...(mode === 'batch'
          ? {
              handleBatch: ({ tx, messages }) =>
                tx.collection('orders').insertMany(messages.map(({ body }) => body as object)),
            }
          : {
              handle: ({ tx, message }) => tx.collection('orders').insertOne(message.body as object),
              concurrency: CONCURRENCY,
              prefetch: PREFETCH,
            }),
      })
      const startedAt = performance.now()
      await consumer.start()
      await all
      const rate = rateSince(startedAt, count)
      await consumer.stop()
      const stored = (await orders.estimatedDocumentCount()) - before
      if (stored !== count) throw new Error(`${stored} documents were stored for ${count} messages`)
      return rate
    }
  }
}
