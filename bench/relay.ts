/**
 * Relay: a full outbox to a broker with confirms, against publishing the same messages from memory.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import type { PublishResult } from '../src/contracts/broker/contract.ts'
import type { RelayEvent } from '../src/domain/relay/events.ts'
import type { LiveOnce } from '../src/once/once-type.ts'
import { brokerAt } from './adapters.ts'
import type { BenchBroker } from './broker.ts'
import { startChild } from './children.ts'
import { type BenchDatabase, startDatabase } from './database.ts'
import { startBenchKafka } from './kafka.ts'
import { MessageCosts } from './message-cost.ts'
import { BACKLOG_POLL_MS, BATCH, BATCHES, type Prepared, prepareMessages, prepareParts } from './messages.ts'
import { median, quartiles } from './paired.ts'
import { startBenchRabbit } from './rabbitmq.ts'
import { OLD_SNAPSHOT, oldSnapshotSuite } from './relay-snapshot.ts'
import { type Result, type Say, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const HISTORY_ROWS = 1_000_000
const IDLE_SAMPLES = 60
/** Measured only on request, because it covers only a part of the relay. */
const PUBLISHER = 'relay-publisher'
const NO_HEADERS = {}

interface Bench {
  readonly database: BenchDatabase
  readonly broker: BenchBroker
  readonly pool: pg.Pool
  readonly once: LiveOnce<pg.PoolClient>
}

export async function relaySuite(options: SuiteOptions): Promise<SuiteResult> {
  const { say, only } = options
  if (only === OLD_SNAPSHOT) return await oldSnapshotSuite(options)
  const database = await startDatabase()
  let broker: BenchBroker | undefined
  try {
    broker = await (options.broker === 'kafka' ? startBenchKafka() : startBenchRabbit())
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    const bench: Bench = { database, broker, pool, once }
    const results: Result[] = []
    const wanted = (name: string) => only === undefined || only === name
    if (wanted('relay-idle-p50')) results.push(...(await idle(bench, say)))
    results.push(...(await backlog(bench, options)))
    if (wanted('relay-rss')) results.push(await memory(bench, options))
    if (only === undefined) results.push(...(await oldSnapshotSuite(options)).results)
    const versions = { postgresql: database.version, [broker.name]: broker.version }
    return { durable: database.durable, versions, results }
  } finally {
    await broker?.stop()
    await database.stop()
  }
}

/** The backlog figures share the baseline of their repetition. */
async function backlog(bench: Bench, options: SuiteOptions): Promise<Result[]> {
  const { say, pairs = 3, messages: count = 100_000, only } = options
  const messages = prepareMessages(count)
  const isKafka = bench.broker.name === 'kafka'
  const variants = [
    { name: `relay-${bench.broker.name}`, limit: isKafka ? 0.6 : 0.75, history: false, writer: false },
    { name: 'relay-history', limit: isKafka ? 0.5 : 0.68, history: true, writer: false },
    { name: 'relay-open-writer', limit: undefined, history: false, writer: true },
    { name: PUBLISHER, limit: 0.95, history: false, writer: false },
  ]
    .filter(({ name }) => (only === undefined ? name !== PUBLISHER : only === name))
    .map((variant) => ({ ...variant, costs: new MessageCosts(bench) }))
  if (variants.length === 0) return []
  if (variants.some(({ history }) => history)) await fillHistory(bench)
  // A whole run warms each side up, because code that runs once for a batch is compiled late.
  await fromMemory(bench, messages, new MessageCosts(bench))
  await throughRelay(bench, messages, { history: false, writer: false, costs: new MessageCosts(bench) })
  const memoryCosts = new MessageCosts(bench)
  const memory: number[] = []
  const control: number[] = []
  const rates = new Map<string, number[]>(variants.map(({ name }) => [name, []]))
  for (let repetition = 0; repetition < pairs; repetition++) {
    const order = repetition % 2 === 0 ? variants : [...variants].reverse()
    const before = await fromMemory(bench, messages, memoryCosts)
    for (const variant of order) {
      const rate =
        variant.name === PUBLISHER
          ? await variant.costs.measure(count, () => throughPublisher(bench, messages))
          : await throughRelay(bench, messages, variant)
      rates.get(variant.name)?.push(rate)
      say(`  ${variant.name}: ${Math.round(rate)}/s`)
    }
    const after = await fromMemory(bench, messages, memoryCosts)
    say(`  from memory: ${Math.round(before)}/s and ${Math.round(after)}/s`)
    memory.push((before + after) / 2)
    control.push(after / before)
  }
  say(`  CPU a message, from memory: ${memoryCosts.toString()}`)
  return variants.map(({ name, limit, costs }) => {
    say(`  CPU a message, ${name}: ${costs.toString()}`)
    const own = rates.get(name) ?? []
    const ratios = own.map((rate, index) => rate / (memory[index] ?? rate))
    const ratio = median(ratios)
    return valueResult(
      {
        name,
        value: median(own),
        unit: 'messages/s',
        direction: 'higher',
        baseline: median(memory),
        ratio,
        quartiles: quartiles(ratios),
        pairs,
        controlRatio: median(control),
        ...(limit === undefined ? {} : { limit, ok: ratio >= limit }),
      },
      say,
    )
  })
}

async function fromMemory({ broker }: Bench, messages: readonly Prepared[], costs: MessageCosts): Promise<number> {
  const queue = await broker.queue()
  const rate = await rateOf(messages.length, costs, () => broker.publishAll(queue, messages))
  await broker.remove(queue)
  return rate
}

function rateOf(count: number, costs: MessageCosts, run: () => Promise<void>): Promise<number> {
  return costs.measure(count, async () => {
    const startedAt = performance.now()
    await run()
    return (1_000 * count) / (performance.now() - startedAt)
  })
}

/**
 * The relay's publisher with the same messages from memory, as many unconfirmed: its cost compared with the client it
 * uses.
 */
async function throughPublisher({ broker }: Bench, messages: readonly Prepared[]): Promise<number> {
  const queue = await broker.queue()
  const ours = brokerAt(broker.url)
  const publisher = ours.openPublisher({ publishTimeoutMs: 10_000 })
  await publisher.ready(AbortSignal.timeout(10_000))
  const createdAtMs = Date.now()
  const startedAt = performance.now()
  await new Promise<void>((resolve, reject) => {
    let sent = 0
    let left = messages.length
    const send = () => {
      for (const { id, key, body } of messages.slice(sent, sent + BATCH)) {
        publisher.publish(
          {
            id,
            topic: queue,
            orderingKey: key,
            payload: body,
            contentType: 'application/json',
            headers: NO_HEADERS,
            createdAtMs,
          },
          settled,
        )
      }
      sent += BATCH
    }
    const settled = ({ kind }: PublishResult) => {
      if (kind !== 'confirmed') reject(new Error(`a message was ${kind}`))
      left -= 1
      if (left === 0) resolve()
      else if (left % BATCH === 0) send()
    }
    for (let batch = 0; batch < BATCHES; batch++) send()
  })
  const seconds = (performance.now() - startedAt) / 1_000
  await publisher.close()
  await broker.remove(queue)
  return messages.length / seconds
}

async function throughRelay(
  bench: Bench,
  messages: readonly Prepared[],
  { history, writer, costs }: { readonly history: boolean; readonly writer: boolean; readonly costs: MessageCosts },
): Promise<number> {
  const queue = await bench.broker.queue()
  await bench.pool.query('vacuum analyze effectively_once.outbox')
  await bench.database.settle()
  const open = writer ? await openWriter(bench) : undefined
  let published = 0
  const { promise: all, resolve: done } = Promise.withResolvers<void>()
  const relay = bench.once.relay({
    broker: brokerAt(bench.broker.url),
    history,
    onEvent: (event: RelayEvent) => {
      if (event.event === 'published') published += event.count
      if (published >= messages.length) done()
    },
  })
  await relay.start()
  try {
    await fillOutbox(bench, queue, messages)
    return await rateOf(messages.length, costs, () => {
      bench.once.wake()
      return all
    })
  } finally {
    await relay.stop()
    await open?.()
    await bench.broker.remove(queue)
  }
}

/** One statement, hence visible all at once. */
async function fillOutbox({ pool }: Bench, queue: string, messages: readonly Prepared[]): Promise<void> {
  await pool.query(
    `insert into effectively_once.outbox (lane, id, topic, ordering_key, payload, encoding, content_type, headers)
     select 0, m.id, $1, m.key, m.body, 'text', 'application/json', '{}'
     from unnest($2::uuid[], $3::text[], $4::text[]) as m(id, key, body)`,
    [
      queue,
      messages.map((message) => message.id),
      messages.map((message) => message.key),
      messages.map((message) => message.body.toString()),
    ],
  )
}

async function fillHistory({ pool, database }: Bench): Promise<void> {
  await pool.query(
    `insert into effectively_once.outbox_history
       (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at)
     select 0, -n, gen_random_uuid(), 'order.created.v1', 'k-' || n % 1000, repeat('x', 190), 'text',
       'application/json', '{}', clock_timestamp() from generate_series(1, $1::int) n`,
    [HISTORY_ROWS],
  )
  await pool.query('vacuum analyze effectively_once.outbox_history')
  await database.settle()
}

/** A transaction that has written and does not end: it holds the horizon, so no dead row can go. */
async function openWriter({ pool }: Bench): Promise<() => Promise<void>> {
  const client = await pool.connect()
  await client.query('begin')
  await client.query("insert into orders (customer, amount_cents) values ('open', 1)")
  return async () => {
    await client.query('rollback')
    client.release()
  }
}

/** From the answer to COMMIT to the delivery at a consumer of this process. */
async function idle(bench: Bench, say: Say): Promise<Result[]> {
  const relay = bench.once.relay({ broker: brokerAt(bench.broker.url) })
  await relay.start()
  const same = await idleSamples(bench)
  await relay.stop()
  const child = await startChild('relay', bench.database.url, bench.broker.url)
  const other = await idleSamples(bench)
  await child.stop()
  const result = (name: string, samples: readonly number[], limit: number): Result =>
    valueResult(
      {
        name,
        value: median(samples),
        unit: 'ms',
        direction: 'lower',
        quartiles: quartiles(samples),
        pairs: samples.length,
        limit,
      },
      say,
    )
  return [
    result('relay-idle-p50', same, bench.broker.name === 'kafka' ? 15 : 10),
    result('relay-idle-p50-other-process', other, 20),
  ]
}

async function idleSamples({ once, broker }: Bench): Promise<number[]> {
  const queue = await broker.queue()
  let arrived: (at: number) => void = () => {}
  const stopListening = await broker.listen(queue, () => arrived(performance.now()))
  const samples: number[] = []
  for (let sample = 0; sample < IDLE_SAMPLES + 5; sample++) {
    // Longer than any batch is gathered, and out of step with every timer.
    await sleep(40 + Math.random() * 60)
    const delivered = new Promise<number>((resolve) => {
      arrived = resolve
    })
    await once.transaction({ scope: 'idle', key: crypto.randomUUID(), payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: queue, payload: { sample } })
    })
    const committedAt = performance.now()
    samples.push(Math.max(0, (await delivered) - committedAt))
  }
  await stopListening()
  await broker.remove(queue)
  // The first ones connect, prepare and compile.
  return samples.slice(5)
}

async function memory(bench: Bench, { say, messages: count = bench.broker.backlog }: SuiteOptions): Promise<Result> {
  const queue = await bench.broker.queue()
  for (const part of prepareParts(count)) await fillOutbox(bench, queue, part)
  say(`  relay-rss: ${count} messages wait`)
  const child = await startChild('relay', bench.database.url, bench.broker.url)
  try {
    const anyRow = 'select from effectively_once.outbox limit 1'
    while ((await bench.pool.query(anyRow)).rowCount !== 0) await sleep(BACKLOG_POLL_MS)
    const peak = await child.stop()
    return valueResult(
      {
        name: 'relay-rss',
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
