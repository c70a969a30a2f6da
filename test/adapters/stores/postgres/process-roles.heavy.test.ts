/** The roles of docs/databases/postgres.md for a process that is only a relay, or only a consumer. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type Message, type Source, type SubscriptionOptions } from '../../../../src/index.ts'
import { memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { startPostgres } from '../../../../tools/services/postgres.ts'
import { eventually } from '../../../support/eventually.ts'
import { regionOf } from '../../../support/pages.ts'
import { sampleNow } from '../../../support/process-rows.ts'

const SCRIPT = 'docs/databases/process-roles.sql'
const ACT = { actor: 'ann', reason: 'test' }
const DENIED = { code: '42501' }
const QUICK = { pollMs: 20, backoff: { minMs: 10, maxMs: 20 }, onEvent() {} }

const server = await startPostgres({ forgetful: true })
const root = new pg.Pool({ connectionString: server.url })
afterAll(() => root.end().then(() => server.stop()))
const app = createOnce({ store: postgres(root, { environment: 'production' }), quiet: true })
await app.migrate()
await app.check()
await root.query(`create role shop_relay; create role shop_consumer;
  revoke execute on function effectively_once.lift_sequences from public`)
await root.query(regionOf(SCRIPT, 'relay') + regionOf(SCRIPT, 'consumer'))

/** `refusals` also has the errors that the package would hide. */
function processOf(role: string) {
  const pool = new pg.Pool({ connectionString: server.url, options: `-c role=${role}` })
  const refusals = new Set<string>()
  pool.on('connect', (client) =>
    (client as pg.Client).connection.on('errorMessage', ({ code, message, where }: pg.DatabaseError) => {
      if (code === DENIED.code) refusals.add(`${message} ${where ?? ''}`)
    }),
  )
  const once = createOnce({ store: postgres(pool, { environment: 'production' }), quiet: true, purge: false })
  onTestFinished(() => once.close().then(() => pool.end()))
  const until = (what: string, holds: () => Promise<boolean> | boolean) =>
    eventually(what, async () => refusals.size > 0 || (await holds())).then(() => expect([...refusals]).toEqual([]))
  const end = async () => {
    for (let row = 0; row < 2; row++) await sampleNow(once)
    await once.close()
    expect([...refusals]).toEqual([])
  }
  return { once, pool, until, end }
}

const add = (...messages: Message[]) =>
  app.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) => outbox.add(messages))
const count = async (table: string) => (await root.query(`select from effectively_once.${table}`)).rowCount

function logSource(beforeSubscribing: (options: SubscriptionOptions) => Promise<void>): Source {
  const broker = memoryBroker()
  broker.queue('log', { topics: [] })
  return {
    name: 'log',
    async subscribe(options, signal) {
      await beforeSubscribing(options)
      return await broker.source('log').subscribe(options, signal)
    },
  }
}

async function expectClosed(pool: pg.Pool, statements: readonly string[]): Promise<void> {
  for (const statement of statements) {
    await expect(pool.query(statement.replace('@', 'effectively_once.')), statement).rejects.toMatchObject(DENIED)
  }
}

test("a relay's role publishes, parks, quarantines and keeps a history, and reads no operation or message of the inbox", async () => {
  const { once, pool, until, end } = processOf('shop_relay')
  const broker = Object.assign(memoryBroker({ messageBytesMax: 100 }), { destinations: ['orders'] })
  broker.queue('orders', { topics: ['order'] })
  await add(
    { topic: 'order', payload: 1 },
    { topic: 'unbound', orderingKey: 'a', payload: 2 },
    { topic: 'order', orderingKey: 'a', payload: 3 },
    { topic: 'order', orderingKey: 'b', payload: 'large'.repeat(40) },
    { topic: 'order', payload: 5, delivery: 'at-most-once' },
  )
  await once.check()
  await once.relay({ broker, history: true, strictOrder: true, ...QUICK }).start()
  await until('two are parked', async () => (await count('outbox_parked')) === 2)
  await until('one is quarantined', async () => (await count('outbox_quarantine')) === 1)
  broker.queue('others', { topics: ['unbound'] })
  await until('four are published', async () => (await count('outbox_history')) === 4)
  await add({ topic: 'order', payload: 6 })
  await until('a later one is published', async () => (await count('outbox_history')) === 5)
  await end()
  await expectClosed(pool, ['table @operation', 'table @step', 'table @inbox_waiting', 'table @secret'])
  await expectClosed(pool, ['table @outbox_history', 'select reason from @audit', 'delete from @outbox_quarantine'])
})

test("a consumer's role applies, retries and quarantines, and reads no event or outcome", async () => {
  const { once, pool, until, end } = processOf('shop_consumer')
  const broker = memoryBroker()
  broker.queue('stock', { topics: ['stock'] })
  const seen: unknown[] = []
  await once.check()
  await once
    .consumer({
      name: 'stock',
      source: broker.source('stock'),
      orderBy: true,
      attemptsMax: 2,
      ...QUICK,
      async handle({ message, outbox, ifNewer }) {
        const isRetry = seen.includes(message.body)
        seen.push(message.body)
        if (message.body === 'never' || (message.body === 'later' && !isRetry)) throw new Error('fails')
        await ifNewer('sku', seen.length)
        await outbox.add({ topic: 'counted', payload: 1 })
      },
    })
    .start()
  const relay = app.relay({ broker, ...QUICK })
  onTestFinished(() => relay.stop())
  await relay.start()
  const first = { topic: 'stock', orderingKey: 'a', payload: 'first', id: randomUUID() }
  await add(first, ...['later', 'behind', 'never'].map((payload) => ({ topic: 'stock', orderingKey: 'a', payload })))
  await until('three are applied', async () => (await count('inbox')) === 3)
  await add(first, { ...first, payload: 'other' })
  await until('two are quarantined', async () => (await count('inbox_quarantine')) === 2)

  await app.admin.pause({ consumer: 'stock' }, ACT)
  await app.admin.resume({ consumer: 'stock' }, ACT)
  const never = (await app.admin.quarantined()).inbox.find(({ reason }) => reason !== 'mismatch')
  await app.admin.redriveMessages({ inbox: [String(never?.id)] }, ACT)
  await until('it has failed again', () => seen.filter((body) => body === 'never').length === 4)
  await until('it is quarantined again', async () => (await count('inbox_quarantine')) === 2)
  await end()
  expect(await count('repeat')).toBeGreaterThan(0)
  await expectClosed(pool, ['table @outbox', 'select outcome from @operation', 'table @step', 'table @secret'])
  await expectClosed(pool, ['delete from @control', 'table @audit'])
})

test('without the grant for Kafka, a position that it cannot record is a warning, and it starts', async () => {
  const { once } = processOf('shop_consumer')
  const warnings: unknown[] = []
  once.subscribe(({ event, name }) => event === 'warning.raised' && warnings.push(name))
  const source = logSource(async ({ positions }) => await positions?.reach('log', { 0: 7 }))
  await once.consumer({ name: 'log', source, handle() {} }).start()
  expect(warnings).toContain('takeover-unrecorded')
})

test('with the grant for Kafka, it records the takeover of a partition, and its position', async () => {
  await root.query(regionOf(SCRIPT, 'kafka'))
  const { once, end } = processOf('shop_consumer')
  const suspected: unknown[] = []
  const source = logSource(async ({ onPart, positions }) => {
    for (const position of ['1', '2']) suspected.push(await onPart?.('log/0', position))
    await positions?.reach('log', { 0: 7 })
    expect(await positions?.reached('log')).toEqual({ 0: 7 })
  })
  await once.consumer({ name: 'log', source, handle() {} }).start()
  await end()
  expect(suspected).toEqual([false, false])
})
