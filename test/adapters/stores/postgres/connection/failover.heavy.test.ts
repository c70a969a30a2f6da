/** Fail-overs: old connections refuse writes, and new ones lead to a primary again. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../../../src/index.ts'
import { memoryBroker } from '../../../../../tools/memory/broker/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'

const MAX = 6
const REFUSED = { code: 'REPLICA_REFUSED', retryable: true, status: 503 }
const INSERT = 'insert into orders values ($1)'
const operation = (key: string) => ({ scope: 'orders', key, payload: null })

async function setUp(config: pg.PoolConfig = {}) {
  const database = await migratedDatabase()
  const admin = new pg.Client({ connectionString: database.url })
  await admin.connect()
  await admin.query('create table orders (ref text)')
  const pool = new pg.Pool({ connectionString: database.url, max: MAX, ...config })
  const seen = { connects: 0 }
  pool.on('connect', () => {
    seen.connects += 1
  })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await Promise.all([pool.end(), admin.end()])
    await database.drop()
  })
  /** Fills the pool with connections that answer as those to a former primary do. */
  const demote = async () => {
    const clients = await Promise.all(Array.from({ length: MAX }, () => pool.connect()))
    for (const client of clients) await client.query('set default_transaction_read_only = on')
    for (const client of clients) client.release()
  }
  const place = (key: string) =>
    once.transaction(operation(key), async ({ tx }) => void (await tx.query(INSERT, [key])))
  return { admin, pool, once, seen, demote, place }
}

type Entry = (once: LiveOnce<pg.PoolClient>, pool: pg.Pool) => Promise<unknown>
const ENTRIES: Record<string, Entry> = {
  transaction: (once) => once.transaction(operation('a'), async ({ tx }) => void (await tx.query(INSERT, ['a']))),
  'transaction without values': (once) =>
    once.transaction(operation('a'), async ({ tx }) => void (await tx.query(`insert into orders values ('a')`))),
  'transaction without a statement': (once) => once.transaction(operation('a'), () => 1),
  'optimistic transaction': (once) =>
    once.transaction(operation('a'), async ({ tx }) => void (await tx.query(INSERT, ['a'])), { optimistic: true }),
  'guarded pool': (once, pool) =>
    once.transaction(operation('a'), async () => void (await guardedPool(pool).query(INSERT, ['a']))),
  statement: (once) => once.statement(operation('a'), { text: `${INSERT} returning ref`, values: ['a'] }),
  run: (once) => once.run(operation('a'), () => 1),
  'start of a job': (once) => once.define('ship', { handler: () => 1 }).start(operation('a')),
  purge: (once) => once.admin.purge(),
  check: (once) => once.check(),
}

describe.each([false, true])('with pipeline: %s', (pipeline) => {
  test.each(Object.entries(ENTRIES))('%s: a fail-over costs one retryable error', async (_name, call) => {
    const { pool, once, demote } = await setUp({ pipeline })
    await demote()
    await expect(call(once, pool)).rejects.toMatchObject(REFUSED)
    await call(once, pool)
  })
})

test('a work that makes its own transaction read-only gets no retryable error, and keeps its connection', async () => {
  const { once, seen, place } = await setUp()
  const readOnly = (write: boolean) =>
    once.transaction(operation('a'), async ({ tx }) => {
      await tx.query('set transaction read only')
      if (write) await tx.query(INSERT, ['a'])
    })
  await expect(readOnly(true)).rejects.toMatchObject({ code: '25006' })
  await expect(readOnly(false)).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION', retryable: false })
  await place('a')
  expect(seen.connects).toBe(1)
})

test('a pool that always leads to a read-only server opens at most `max` connections in two seconds', async () => {
  const { once, seen, place } = await setUp({ options: '-c default_transaction_read_only=on' })
  const sinceMs = performance.now()
  for (let order = 0; order < 50; order++) await expect(place(`o${order}`)).rejects.toMatchObject(REFUSED)
  expect(seen.connects).toBeLessThanOrEqual(1 + MAX * Math.ceil((performance.now() - sinceMs) / 2_000))
  const kind = once.define('ship', { handler: () => 1 })
  await expect(once.worker({ kinds: [kind] }).start()).rejects.toMatchObject(REFUSED)
  await expect(once.relay({ broker: memoryBroker() }).start()).rejects.toMatchObject(REFUSED)
})

test('connections that can write stay in the pool when another one refuses', async () => {
  const { pool, seen, place } = await setUp()
  const [good, old] = await Promise.all([pool.connect(), pool.connect()])
  await old.query('set default_transaction_read_only = on')
  good.release()
  old.release()
  await expect(place('a')).rejects.toMatchObject(REFUSED)
  await place('a')
  expect([seen.connects, pool.totalCount]).toEqual([2, 1])
})

test('a job whose own transaction is read-only uses up its attempts', async () => {
  const { admin, pool, once } = await setUp()
  const other = once.define('other', { handler: () => 1 })
  const handler = async () => {
    const client = await pool.connect()
    await client.query('begin read only')
    await other.startIn(client, operation('b')).finally(() => client.release(true))
  }
  const kind = once.define('ship', { failuresMax: 1, handler })
  await expect(kind.run(operation('a'))).rejects.toThrow('If you began it with READ ONLY')
  expect((await admin.query('select state from effectively_once.operation')).rows).toEqual([{ state: 'parked' }])
})

test('a consumer stays paused while the server is read-only, and then applies its message at the first attempt', async () => {
  const { admin, pool, once } = await setUp()
  const broker = memoryBroker()
  const queue = broker.queue('orders', { topics: ['order'] })
  const states: string[] = []
  const consumer = once.consumer({
    name: 'orders',
    source: broker.source('orders'),
    attemptsMax: 1,
    pollMs: 20,
    onEvent: (event) => void (event.event === 'state' && states.push(event.state)),
    handle: async ({ tx }) => void (await tx.query(INSERT, ['a'])),
  })
  const clients = new Set<pg.PoolClient>()
  let closed = 0
  pool.on('connect', (client) => clients.add(client)).on('remove', () => (closed += 1))
  await consumer.start()
  onTestFinished(() => consumer.stop())
  const name = (await admin.query('select current_database() as name')).rows[0].name
  await admin.query(`alter database ${name} set default_transaction_read_only = on`)
  for (const client of clients) await client.query('set default_transaction_read_only = on')
  await eventually('the pause', () => states.includes('paused'))
  const sender = (await setUp()).once
  await sender.transaction(operation('a'), ({ outbox }) => outbox.add({ topic: 'order', payload: 'a' }))
  const relay = sender.relay({ broker })
  await relay.start()
  await eventually('the message is published', () => queue.length === 1)
  await relay.stop()
  await eventually('further refusals', () => closed >= 4)
  expect(states.slice(states.indexOf('paused'))).toEqual(['paused'])
  await admin.query(`alter database ${name} reset default_transaction_read_only`)
  await eventually('the message is acknowledged', () => queue.length === 0)
  expect((await admin.query('select ref from orders')).rows).toEqual([{ ref: 'a' }])
})

test('an owner takes no steps from a former primary, so a call is not made twice', async () => {
  const { admin, pool, once } = await setUp()
  let calls = 0
  const call = () => {
    calls += 1
    throw Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })
  }
  const send = (through: LiveOnce<pg.PoolClient>) =>
    through.run(operation('a'), (op) => op.effect('sms', { delivery: 'at-most-once', request: null, call }))
  // The former primary has the tables as they were before the call.
  const former = await setUp({ options: '-c default_transaction_read_only=on' })
  await expect(send(once)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await admin.query(`update effectively_once.operation set state = 'processing', due_at = now()`)
  const store = postgres(pool)
  const stale = postgres(former.pool).jobs
  store.jobs.steps = (...given) => stale.steps(...given)
  const refused = await send(createOnce({ store, quiet: true })).catch((error: unknown) => error)
  expect(calls).toBe(1)
  expect(refused).toMatchObject(REFUSED)
})

test('an operation can be shown through a read-only connection', async () => {
  const { once, demote, place } = await setUp()
  await place('a')
  await demote()
  expect(await once.admin.show({ scope: 'orders', key: 'a' })).toMatchObject({ state: 'succeeded' })
})

test('a worker and a relay start on a pool of old connections', async () => {
  for (const part of ['worker', 'relay']) {
    const { once, demote } = await setUp()
    await demote()
    const kinds = [once.define('ship', { handler: () => 1 })]
    const started = part === 'worker' ? once.worker({ kinds }) : once.relay({ broker: memoryBroker() })
    await started.start()
    await started.stop()
  }
})

test('a lease is renewed although the connection for renewals has become read-only', async () => {
  const { admin, pool, once } = await setUp()
  const clients: pg.PoolClient[] = []
  pool.on('connect', (client) => clients.push(client))
  const renewed = async () => {
    const until = async () => (await admin.query('select lease_until::text from effectively_once.operation')).rows[0]
    const before = await until()
    await eventually('a renewal', async () => (await until()).lease_until !== before.lease_until, 10_000)
  }
  const work = async () => {
    await renewed()
    for (const client of clients) await client.query('set default_transaction_read_only = on')
    await renewed()
    return 'done'
  }
  expect(await once.run(operation('a'), work, { leaseMs: 4_000 })).toMatchObject({ value: 'done' })
})

test('a job that meets a read-only server goes on before its lease is over, and uses up no attempt', async () => {
  const { admin, pool, once } = await setUp()
  const name = (await admin.query('select current_database() as name')).rows[0].name
  const clients = new Set<pg.PoolClient>()
  pool.on('connect', (client) => clients.add(client)).on('remove', (client) => clients.delete(client))
  const kind = once.define('ship', {
    leaseMs: 600_000,
    failuresMax: 1,
    handler: async (op) => {
      if (ends === 0) {
        await admin.query(`alter database ${name} set default_transaction_read_only = on`)
        for (const client of clients) await client.query('set default_transaction_read_only = on')
      }
      await op.transaction('insert', async ({ tx }) => void (await tx.query(INSERT, ['a'])))
    },
  })
  let ends = 0
  const worker = once.worker({ kinds: [kind], concurrency: 1, pollMs: 50, onEvent: () => void (ends += 1) })
  await kind.start(operation('a'))
  await worker.start()
  onTestFinished(() => worker.stop())
  await eventually('the end of the first attempt', () => ends > 0 && worker.health().running === 0)
  await admin.query(`alter database ${name} reset default_transaction_read_only`)
  const state = async () => (await admin.query('select state, failures, claims from effectively_once.operation')).rows
  await eventually('the outcome', async () => (await state())[0].state === 'succeeded', 20_000)
  expect(await state()).toEqual([{ state: 'succeeded', failures: 0, claims: 1 }])
})
