import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { SpanStatusCode } from '@opentelemetry/api'
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { LiveOp } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { programOf } from '../../support/processes/program.ts'
import { amqpUrl, connect, uniqueName } from '../../support/rabbitmq.ts'
import { countingProxy } from '../../support/round-trips.ts'
import { endLease } from '../../support/tables.ts'
import { expectFewRoundTrips } from '../stores/postgres/guarded/expect-round-trips.ts'
import { expectOwnAnswers } from '../stores/postgres/guarded/own-answers.ts'
import { inRequest, pathOf, running, startSdk, tracedOnce, traceOf } from './sdk.ts'
import { storedClaims } from './stored-claims.ts'

const instrumentation = new PgInstrumentation()
// Its hook patches a module that is already loaded when that is required again.
for (const name of ['pg', 'pg-pool']) createRequire(import.meta.url)(name)
afterAll(() => instrumentation.disable())

describe('on a guarded pool', async () => {
  const database = await migratedDatabase()
  const pool = guardedPool(new pg.Pool({ connectionString: database.url, pipeline: true }))
  afterAll(() => pool.end().then(() => database.drop()))
  storedClaims(() => postgres(pool))

  test('the job that finishes an abandoned request runs in its trace', async () => {
    const sdk = startSdk()
    const once = tracedOnce(postgres(pool))
    const begin = (op: LiveOp<unknown>) => op.memo('begun', () => 1)
    const job = once.define('checkout', { handler: begin })
    const finish = { job, payload: () => null }
    const options = { scope: () => 'shop', operation: 'POST /checkout', mode: 'run', finish } as const
    const route = idempotency(once, options, async (_, { op }) => {
      await begin(op)
      throw new Error('the handler fails')
    })
    const request = { method: 'POST', headers: { 'idempotency-key': randomUUID() } }
    await inRequest(() => route(new Request('http://shop.test/checkout', request)).catch(() => {}))
    await running(once.worker({ kinds: [job], pollMs: 50 }))
    await eventually('the job has run', () => sdk.named('job checkout').length > 0)
    expect(pathOf(sdk.spans(), sdk.named('job checkout')[0])).toEqual([
      'request',
      'route POST /checkout',
      'job checkout',
    ])
  })

  test('erasure removes the context of a finished job', async () => {
    startSdk()
    const once = tracedOnce(postgres(pool))
    const scope = randomUUID()
    const stored = 'select trace from effectively_once.operation where scope = $1'
    const traces = async () => (await pool.query(stored, [JSON.stringify([scope])])).rows
    const trace = await inRequest(() => once.run({ scope, key: randomUUID(), payload: null }, () => 1))
    expect(await traces()).toEqual([{ trace: expect.stringContaining(trace) }])
    await once.admin.erase({ scope }, { actor: 'ada', reason: 'asked' })
    expect(await traces()).toEqual([{ trace: null }])
  })
})

describe('savepoints in the packet of a traced statement', async () => {
  const database = await migratedDatabase()
  afterAll(() => database.drop())

  async function open(pipeline: boolean) {
    const sdk = startSdk()
    instrumentation.setTracerProvider(sdk.tracers)
    const proxy = await countingProxy(database.url)
    const pool = guardedPool(new pg.Pool({ connectionString: proxy.url, pipeline }))
    onTestFinished(() => pool.end())
    return { sdk, proxy, pool, once: tracedOnce(postgres(pool)) }
  }

  test.for([false, true])('take no round trips (pipeline: %s)', async (pipeline) => {
    const { proxy, pool, once } = await open(pipeline)
    await pool.query('create table if not exists written (name text)')
    await expectFewRoundTrips(once, proxy, {
      insert: (name) => pool.query('insert into written values ($1)', [name]),
      rows: async (text) => (await pool.query(text)).rows,
    })
  })

  test.for([false, true])('leave each statement one span with its outcome (pipeline: %s)', async (pipeline) => {
    const { sdk, pool, once } = await open(pipeline)
    const text = 'select 1 / $1::int'
    const work = async () => {
      for (const divisor of [1, 0, 1]) await pool.query(text, [divisor]).catch(() => {})
    }
    const request = () => inRequest(() => once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, work))
    for (const trace of [await request(), ...(await Promise.all([request(), request()]))]) {
      const spans = sdk.spans().filter((span) => traceOf(span) === trace && span.attributes['db.query.text'] === text)
      expect(spans.map(({ status }) => status.code === SpanStatusCode.ERROR)).toEqual([false, true, false])
    }
  })

  test('give no statement the answer of another', async () => {
    const { pool, once } = await open(false)
    await expectOwnAnswers(once, pool)
  })
})

describe('on PGlite', async () => {
  const pool = migratedPglite()
  await postgres(pool).migrate()
  afterAll(() => pool.end())
  storedClaims(() => postgres(pool))
})

test.skipIf(amqpUrl === null).for([{ pipeline: false }, { pipeline: true }])(
  'an order is one trace across a killed worker and RabbitMQ, and then polls make no spans of pg (%o)',
  async ({ pipeline }) => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url, pipeline })
    onTestFinished(() => pool.end().then(() => database.drop()))
    const sdk = startSdk()
    instrumentation.setTracerProvider(sdk.tracers)
    const once = tracedOnce(postgres(pool))
    const [exchange, queue] = [uniqueName('shop'), uniqueName('billing')]
    const topology = [topicExchange(exchange), quorumQueue(queue, { bindings: [{ exchange, pattern: 'order.paid' }] })]

    const pay = once.define('order.pay', {
      async handler(op) {
        await op.effect('charge', { request: 1, call: (_, { idempotencyKey }) => idempotencyKey, delivery: 'keyed' })
        await op.transaction('book', async ({ tx, outbox }) => {
          await tx.query("select 'book', $1::int", [1])
          await outbox.add({ topic: 'order.paid', payload: {} })
        })
      },
    })
    const route = idempotency(once, { scope: () => 'shop', operation: 'POST /orders' }, async (_, { tx }) => {
      await tx.query("select 'order', $1::int", [1])
      await pay.startIn(tx, { scope: 'shop', key: 'pay-order-7', payload: null })
      return new Response(null, { status: 201 })
    })
    const request = { method: 'POST', headers: { 'idempotency-key': randomUUID() } }
    const trace = await inRequest(() => route(new Request('http://shop.test/orders', request)))

    const program = await programOf('traced-worker.ts')
    const printed = await new Promise<string>((resolve) => {
      execFile(process.execPath, [program, database.url], { timeout: 60_000 }, (_, out) => resolve(out))
    })
    const [traceOfKilled, id = ''] = printed.split(' ')
    expect(traceOfKilled).toBe(trace)
    await endLease(pool, id, 1)

    const selects =
      (name: string) =>
      async ({ tx }: { tx: pg.PoolClient }) =>
        void (await tx.query(`select '${name}', $1::int`, [1]))
    const starter = await inRequest(async () => {
      await running(once.worker({ kinds: [pay], pollMs: 50 }))
      await running(once.schedule('nightly', { kind: pay, payload: null, cron: '0 0 29 2 *', pollMs: 100 }))
      const source = rabbitmqQueue(connect, queue, { topology })
      await running(once.consumer({ name: 'billing', source, handle: selects('billing'), pollMs: 50 }))
      const listeners = await once.listen(
        { sales: { topics: ['order.paid'], handle: selects('sales'), pollMs: 50 } },
        { broker: rabbitmq(connect, { exchange, topology }), brokerTopics: ['order.paid'], relay: { pollMs: 50 } },
      )
      onTestFinished(() => listeners.stop())
    })
    const last = ['job order.pay', 'send order.paid', 'process billing', 'process listener:sales']
    await eventually('the order is done', () => last.every((name) => sdk.named(name).length > 0))

    const paths = (name: string) =>
      sdk
        .spans()
        .filter(({ attributes }) => String(attributes['db.query.text']).startsWith(`select '${name}'`))
        .map((span) => pathOf(sdk.spans(), span).slice(0, -1))
    const step = ['request', 'route POST /orders', 'job order.pay', 'step book']
    expect(paths('order')).toContainEqual(step.slice(0, 2))
    expect(paths('book')).toContainEqual(step)
    expect(paths('billing')).toContainEqual([...step, 'process billing'])
    expect(paths('sales')).toContainEqual([...step, 'process listener:sales'])
    expect(['effect charge', 'send order.paid'].map((name) => traceOf(sdk.named(name)[0]))).toEqual([trace, trace])

    let polls = 0
    pool.on('acquire', () => void (polls += 1))
    const before = sdk.spans().length
    await eventually('the loops have polled', () => polls > 40)
    // A span of the order may end late, but a loop in its trace would make one for each poll.
    const idle = sdk.spans().slice(before)
    expect(idle.filter((span) => traceOf(span) !== trace).map(({ name }) => name)).toEqual([])
    expect(idle.length).toBeLessThan(10)
    expect(sdk.spans().filter((span) => traceOf(span) === starter)).toHaveLength(1)
  },
)
