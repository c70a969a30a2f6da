/**
 * Each problem is caused in a real shop. promtool gets the shop's own scrapes from before and after it, and the shipped rules
 * must fire the alert of that problem and no other.
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { Registry } from 'prom-client'
import { describe, expect, type TestContext, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { prometheus } from '../../../src/adapters/prometheus/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { createDatabase, migratedDatabase } from '../../support/database.ts'
import { sampleNow } from '../../support/process-rows.ts'
import { readsKey } from '../../support/reads-key.ts'
import { hanging, UNTIL } from '../../support/scenes/list.ts'
import { type Scrape, scrape } from '../../support/scenes/scrape.ts'
import { canStartPrometheus, testRules } from '../../support/services/prometheus.ts'
import { advance } from '../../support/tables.ts'

const HOUR_MS = 3_600_000
/** Ages keep growing while a problem lasts. */
const AGE = /^(standstill_oldest|hanging_oldest|purge_lag|schedule_late)_seconds/
const job = (key: string = randomUUID()) => ({ scope: 'shop', key, payload: null })
const fail = () => Promise.reject(new RangeError('private'))
const answering = (status: number, direction?: 'in' | 'refund') => {
  const call = readsKey(async () => (status === 200 ? { id: 'ch_1' } : Response.json({}, { status })))
  return { request: 1, facts: { direction }, delivery: 'keyed', provider: 'stripeV1', call } as const
}

async function openShop({ onTestFinished }: TestContext, open = migratedDatabase) {
  const database = await open()
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(database.url) })
  const once = createOnce({ store: postgres(pool), quiet: true })
  const registry = new Registry()
  prometheus(once, registry, { cacheMs: 0 })
  onTestFinished(async () => {
    await pool.end()
    await proxy.close()
    await database.drop()
  })
  const broker = memoryBroker()
  const start = async (part: { start(): Promise<unknown>; stop(): Promise<unknown> }) => {
    onTestFinished(async () => void (await part.stop()))
    await part.start()
  }
  const publish = () =>
    once.transaction(job(), ({ outbox }) => outbox.add({ topic: 'paid', payload: 1 }).then(() => {}))
  const consume = async (paid: () => unknown, options = {}) => {
    broker.queue('billing', { topics: ['paid'] })
    await start(once.relay({ broker }))
    await start(once.consumer({ name: 'billing', source: broker.source('billing'), handlers: { paid }, ...options }))
  }
  const reuseId = () => {
    const message = { id: randomUUID(), topic: 'paid', orderingKey: null, headers: {}, createdAtMs: Date.now() }
    const queue = broker.queue('billing', { topics: [] })
    for (const payload of ['1', '2']) queue.push({ ...message, payload, contentType: 'application/json' })
  }
  const route = (handle: () => Promise<unknown>, options = {}) => {
    const guarded = idempotency(once, { scope: () => 'shop', operation: 'POST /orders', ...options }, () =>
      handle().then(() => Response.json({})),
    )
    const headers = { 'idempotency-key': `"${randomUUID()}"`, 'content-type': 'application/json' }
    return async (body = '{}') =>
      (await guarded(new Request('http://shop/orders', { method: 'POST', headers, body }))).status
  }
  /** Waits until the series is above zero, and then lets the problem last for nine minutes. */
  const fires = async (series: string, ...alerts: string[]) => {
    const after = await vi.waitFor(async () => {
      const scraped = await scrape(registry)
      const ages = Object.keys(scraped).filter((name) => AGE.test(name) && scraped[name] !== 0 && name !== series)
      expect(scraped[series], series).toBeGreaterThan(0)
      expect(Object.keys(scraped).filter((name) => name.startsWith('sample_failed') && scraped[name] === 1)).toEqual(
        series.startsWith('sample_failed') ? [series] : [],
      )
      // Work that moves has an age too.
      return { ...scraped, ...Object.fromEntries(ages.map((name) => [name, 0])) }
    }, UNTIL)
    expect(await testRules(lasting(after), { 1: [], 11: alerts })).toBe('')
  }
  return { once, pool, proxy, broker, start, publish, consume, reuseId, route, fires }
}

/** No series exists in the first two minutes, so a counter has no zero from which it could increase. */
function lasting(scraped: Scrape): Record<string, string> {
  const series = Object.entries(scraped).filter(([name]) => !name.includes('_duration_'))
  return Object.fromEntries(
    series.map(([name, value]) => [name, `_ _ ${value}+${AGE.test(name) && value > 0 ? 60 : 0}x10`]),
  )
}

const oldest = (place: string, state: string) => `standstill_oldest_seconds{place="${place}",state="${state}"}`

describe.skipIf(!canStartPrometheus)('an alert fires', () => {
  test('if migrate was forgotten', async (context) => {
    const shop = await openShop(context, createDatabase)
    await shop.fires('sample_failed{code="SCHEMA_MISSING"}', 'OnceTablesNotReady')
  })

  test('if the last migration was forgotten', async (context) => {
    const shop = await openShop(context)
    const table = 'effectively_once.migration'
    await shop.pool.query(
      `delete from ${table} where version = (select max(version) from ${table} where version < 10000)`,
    )
    await shop.fires('sample_failed{code="SCHEMA_MISSING"}', 'OnceTablesNotReady')
  })

  test('if the database is away', async (context) => {
    const shop = await openShop(context)
    shop.proxy.refuse()
    await shop.fires('sample_failed{code="STORE_UNAVAILABLE"}', 'OnceDatabaseUnavailable')
  })

  test('if the result of a call is unknown', async (context) => {
    const shop = await openShop(context)
    const call = () => Promise.reject(Object.assign(new Error('private'), { status: 500 }))
    const paying = shop.once.run(job(), (op) => op.effect('charge', { request: 1, delivery: 'at-most-once', call }))
    await expect(paying).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await shop.fires(oldest('operations', 'unknown'), 'OnceOutcomeUnknown')
  })

  test('if a charged request is left half done', async (context) => {
    const shop = await openShop(context)
    await expect(shop.once.run(job(), (op) => op.effect('charge', answering(200)).then(fail))).rejects.toThrow()
    await shop.fires(oldest('operations', 'needs-caller'), 'OnceRequestHalfDone')
  })

  test.for([
    ['charge', 400, '', ['OnceCallsFail']],
    ['refund', 402, '', ['OnceCallsFail']],
    ['charge', 402, ',declined="true"', []],
  ] as const)('if each %s gets %i, unless that is a decline', async ([effect, status, label, alerts], context) => {
    const shop = await openShop(context)
    const options = answering(status, effect === 'charge' ? 'in' : 'refund')
    const pay = shop.once.define('pay', { handler: (op) => op.effect(effect, options) })
    for (let n = 0; n < 3; n++) {
      if (alerts.length === 0) await pay.run(job())
      await shop.once.run(job(), (op) => op.effect(effect, options)).catch(() => {})
    }
    await shop.fires(`calls_total{effect="${effect}",result="refused"${label}}`, ...alerts)
  })

  test('if each job fails, long before one is parked', async (context) => {
    const shop = await openShop(context)
    const pay = shop.once.define('pay', { handler: fail, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    for (let n = 0; n < 3; n++) await expect(pay.run(job())).rejects.toThrow()
    await advance(shop.pool, 5_000)
    await shop.fires(oldest('operations', 'job-fails'), 'OnceJobKeepsFailing', 'OnceOperationsFail')
  })

  test('if each request fails', async (context) => {
    const shop = await openShop(context)
    for (let n = 0; n < 3; n++)
      await shop
        .route(fail)()
        .catch(() => {})
    await shop.fires('operations_total{part="route",name="POST /orders",result="failed"}', 'OnceOperationsFail')
  })

  test('if a transaction on the outbox is left open', async (context) => {
    const shop = await openShop(context)
    const client = await shop.pool.connect()
    context.onTestFinished(() => client.release(true))
    await client.query('begin; lock effectively_once.outbox in row exclusive mode')
    await shop.fires(oldest('transactions', 'left-open'), 'OnceDatabaseBlocked')
  })

  test('if no worker runs', async (context) => {
    const shop = await openShop(context)
    await shop.once.define('pay', { handler: () => {} }).start(job())
    await shop.fires(oldest('operations', 'due'), 'OnceJobsWait')
  })

  test('if no queue is bound', async (context) => {
    const shop = await openShop(context)
    await shop.start(shop.once.relay({ broker: shop.broker }))
    await shop.publish()
    await shop.fires(oldest('outbox', 'parked'), 'OnceEventsWait')
  })

  test('if no queue is bound for one of brokerTopics, and a listener takes it', async (context) => {
    const shop = await openShop(context)
    const options = { broker: shop.broker, brokerTopics: ['paid'] }
    const listeners = await shop.once.listen({ mail: { topics: ['paid'], handle: () => {} } }, options)
    context.onTestFinished(() => listeners.stop())
    await shop.publish()
    await shop.fires(oldest('outbox', 'parked'), 'OnceEventsWait')
  })

  test('if a poison message waits for its next attempt', async (context) => {
    const shop = await openShop(context)
    await shop.consume(fail, { backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    await shop.publish()
    await shop.fires(oldest('inbox', 'waiting'), 'OnceMessagesWait')
  })

  test('if a poison message is quarantined, also with an onEvent', async (context) => {
    const shop = await openShop(context)
    await shop.consume(fail, { attemptsMax: 1, onEvent: () => {} })
    await shop.publish()
    await shop.fires(oldest('inbox', 'quarantined'), 'OnceNeedsRepair')
  })

  test('if a key comes with another body', async (context) => {
    const shop = await openShop(context)
    const post = shop.route(async () => {})
    expect([await post('1'), await post('2')]).toEqual([200, 422])
    await shop.fires('operations_total{part="route",name="POST /orders",result="mismatch"}', 'OnceKeyReused')
  })

  test('if a message id comes with another body', async (context) => {
    const shop = await openShop(context)
    await shop.consume(() => {}, { concurrency: 1 })
    shop.reuseId()
    await shop.fires('consumed_total{consumer="billing",result="mismatch",redelivered="false"}', 'OnceKeyReused')
  })

  test('if a route hangs', async (context) => {
    const shop = await openShop(context)
    const posting = shop.route(() => never, { warnAfterMs: 100, timeoutMs: HOUR_MS })()
    context.onTestFinished(() => posting.then(() => {}))
    const never: Promise<void> = hanging(context)
    await shop.fires('hanging_oldest_seconds{part="route",name="POST /orders"}', 'OnceHandlerHangs')
  })

  test('if a route has timed out between two scrapes', async (context) => {
    const shop = await openShop(context)
    const never = hanging(context)
    const post = shop.route(() => never, { timeoutMs: 100 })
    // On a busy machine the time may be over before the handler starts, which is another warning.
    const names = new Set<string>()
    shop.once.subscribe(({ name }) => names.add(name))
    await vi.waitUntil(() => post().then(() => names.has('route-timed-out')), UNTIL)
    await shop.fires('warnings_total{code="route-timed-out"}', 'OnceHandlerHangs')
  })

  test('if a job hangs', async (context) => {
    const shop = await openShop(context)
    const pay = shop.once.define('pay', { warnAfterMs: 100, handler: () => never })
    await shop.start(shop.once.worker({ kinds: [pay] }))
    const never: Promise<void> = hanging(context)
    await pay.start(job())
    await shop.fires('hanging_oldest_seconds{part="worker",name="pay"}', 'OnceHandlerHangs')
  })

  test('if a consumer hangs', async (context) => {
    const shop = await openShop(context)
    await shop.consume(() => never, { warnAfterMs: 100 })
    const never: Promise<void> = hanging(context)
    await shop.publish()
    await shop.fires('hanging_oldest_seconds{part="consumer",name="billing"}', 'OnceHandlerHangs')
  })

  test('if the broker has dead letters', async (context) => {
    const shop = await openShop(context)
    await shop.consume(() => {}, { concurrency: 1, whenMismatch: 'dead-letter' })
    shop.reuseId()
    await shop.fires('consumed_total{consumer="billing",result="mismatch",redelivered="false"}', 'OnceKeyReused')
    await vi.waitFor(async () => {
      await sampleNow(shop.once)
      expect(JSON.stringify(await shop.once.admin.processes())).toContain('"deadLetters":1')
    }, UNTIL)
    await shop.fires('queue_dead_letters{queue="billing"}', 'OnceKeyReused', 'OnceNeedsRepair')
  })

  test('if a schedule has stopped', async (context) => {
    const shop = await openShop(context)
    const kind = shop.once.define('report', { handler: () => {} })
    const schedule = shop.once.schedule('hourly', { everyMs: HOUR_MS, kind, payload: null })
    await schedule.start()
    await schedule.stop()
    await shop.pool.query(`update effectively_once.progress
      set position = jsonb_set(position::jsonb, '{at}', '"2020-01-01T00:00:00Z"')::text where name = 'hourly'`)
    await shop.fires('schedule_late_seconds{name="hourly"}', 'OnceScheduleLate')
  })

  test('if the purge never runs', async (context) => {
    const shop = await openShop(context)
    await shop.once.transaction(job(), () => 1)
    await advance(shop.pool, 60 * 24 * HOUR_MS)
    await shop.fires('purge_lag_seconds{table="operation"}', 'OncePurgeOverdue')
  })
})
