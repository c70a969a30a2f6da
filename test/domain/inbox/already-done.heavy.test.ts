/** Consumers whose own table is the mark. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import { createOnce, currentOutbox, type LiveConsumerOptions, type LiveMessageContext } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { consume } from '../../support/scenes/consume.ts'
import { empty } from '../../support/tables.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url, max: 8 })
const once = createOnce({ store: postgres(pool), quiet: true })
await pool.query(`
  create table paid (id text primary key, receipt text unique);
  create table deferred (id text primary key deferrable initially deferred);
  create table parts (id text primary key, receipt text) partition by hash (id);
  create table parts_all partition of parts for values with (modulus 1, remainder 0) partition by hash (id);
  create table parts_leaf partition of parts_all for values with (modulus 1, remainder 0);
  create unique index parts_leaf_receipt on parts_leaf (receipt);
  create index paid_receipt_plain on paid (receipt);
  create schema other;
  create table other.paid (id text primary key)`)
afterEach(async () => {
  await empty(pool)
  await pool.query('delete from paid; delete from deferred; delete from parts; delete from other.paid')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

type Options = Partial<LiveConsumerOptions<pg.PoolClient>>

const column = async (query: string) => (await pool.query({ text: query, rowMode: 'array' })).rows.flat()
const ours = (table: string) => column(`select id from effectively_once.${table}`)
const inserts =
  (table: string): HandlerOf<LiveMessageContext<pg.PoolClient>> =>
  async ({ tx, message, outbox }) => {
    await outbox.add({ topic: 'booked', payload: message.body })
    await tx.query(`insert into ${table} (id) values ($1)`, [message.body])
  }

test.for([
  ['a primary key', 'paid', 'paid_pkey'],
  ['a name with its schema', 'other.paid', 'other.paid_pkey'],
  ['a constraint that is deferred to COMMIT', 'deferred', 'deferred_pkey'],
  ['the constraint of a table with partitions of partitions', 'parts', 'parts_pkey'],
] as const)('R32: %s makes repeats duplicates, without a mark or a second event', async ([, table, constraint]) => {
  const run = await consume(once, { alreadyDone: { constraint }, handle: inserts(table) })
  const id = randomUUID()
  await run.deliver({ id, payload: '"a"' }, { id, payload: '"a"' }, { payload: '"a"' }, { payload: '"b"' })
  expect(run.names().sort()).toEqual(['applied', 'applied', 'duplicate', 'duplicate'])
  expect(await column(`select id from ${table} order by id`)).toEqual(['a', 'b'])
  expect(await ours('outbox')).toHaveLength(2)
  for (const table of ['inbox', 'inbox_waiting', 'inbox_quarantine']) expect(await ours(table)).toEqual([])
})

test.for([
  ['another constraint of the table', 'paid_pkey', "paid values ($1, 'same')"],
  ['another index of a partition', 'parts_pkey', "parts values ($1, 'same')"],
  ['a constraint of the same name in another schema', 'public.paid_pkey', 'other.paid values (left($1, 0))'],
] as const)('R32: the violation of %s stays a failure', async ([, constraint, into]) => {
  const handle: Options['handle'] = ({ tx, message }) => tx.query(`insert into ${into}`, [message.body])
  const run = await consume(once, { alreadyDone: { constraint }, handle, attemptsMax: 1 })
  await run.deliver({ payload: '"a"' }, { payload: '"b"' })
  expect(run.names().sort()).toEqual(['applied', 'quarantined'])
})

test('R32: a batch with duplicates applies each other message once', async () => {
  await pool.query("insert into paid values ('3')")
  const handleBatch: Options['handleBatch'] = async ({ tx, messages, outbox }) => {
    await tx.query('insert into paid select unnest($1::text[])', [messages.map(({ body }) => body)])
    await outbox.add(messages.map(({ body }) => ({ topic: 'booked', payload: body })))
  }
  const run = await consume(once, { alreadyDone: { constraint: ['parts_pkey', 'paid_pkey'] }, handleBatch })
  await run.deliver(...[1, 2, 3, 4, 2, 5, 6].map((n) => ({ payload: `"${n}"` })))
  expect(await column('select id from paid order by id')).toEqual('123456'.split(''))
  expect(await column('select payload::json as body from effectively_once.outbox order by payload')).toEqual(
    '12456'.split(''),
  )
  expect(run.names().filter((name) => name === 'duplicate')).toHaveLength(2)
  expect([await ours('inbox'), await ours('inbox_quarantine')]).toEqual([[], []])
})

test('R32, I8: a failed message keeps its place in its key, and leaves waiting as a duplicate', async () => {
  const order: unknown[] = []
  const run = await consume(once, {
    alreadyDone: { constraint: 'paid_pkey' },
    orderBy: true,
    async handle(context) {
      const { body, attempt } = context.message
      if (body === 'a' && attempt === 1) throw new Error('not yet')
      order.push(body)
      await inserts('paid')(context)
    },
  })
  await pool.query("insert into paid values ('a')")
  await run.deliver({ payload: '"a"', orderingKey: 'k' }, { payload: '"b"', orderingKey: 'k' })
  await run.until('applied')
  expect([order, await ours('inbox_waiting'), await ours('inbox')]).toEqual([['a', 'b'], [], []])
})

test('R32: a message that is older than the retention is not reported, because no mark can have expired', async () => {
  const options = { alreadyDone: { constraint: 'paid_pkey' }, handle: inserts('paid'), horizonMs: 400 * 86_400_000 }
  const run = await consume(once, options)
  await run.deliver({ payload: '"a"', createdAtMs: Date.now() - 100 * 86_400_000 })
  expect(run.events).toEqual([expect.not.objectContaining({ expired: true })])
})

test('R32: with a constraint a message needs no id', async () => {
  const run = await consume(once, { alreadyDone: { constraint: 'paid_pkey' }, handle: inserts('paid') })
  await run.deliver({ id: '', payload: '"a"' }, { id: '', payload: '"a"' })
  expect(run.names()).toEqual(['applied', 'duplicate'])
})

test('R32: messages without ids that differ only in a header all wait, and their events get different ids', async () => {
  let isDown = true
  const run = await consume(once, {
    alreadyDone: { constraint: 'paid_pkey' },
    attemptsMax: 100,
    async handle({ tx, message, outbox }) {
      if (isDown) throw new Error('not yet')
      await tx.query('insert into paid values ($1)', [message.headers['order']])
      await outbox.add({ topic: 'booked', payload: null })
    },
  })
  await run.deliver(...['a', 'b', 'c'].map((order) => ({ id: '', createdAtMs: 1, headers: { order } })))
  expect(await ours('inbox_waiting')).toHaveLength(3)
  isDown = false
  await eventually('none waits', async () => (await ours('inbox_waiting')).length === 0)
  expect(await column('select id from paid order by id')).toEqual(['a', 'b', 'c'])
  expect(new Set(await ours('outbox')).size).toBe(3)
})

test('R32: equal messages without ids that are both applied do not share the ids of their events', async () => {
  const run = await consume(once, {
    alreadyDone: { constraint: 'paid_pkey' },
    async handle({ tx, outbox }) {
      await tx.query('insert into paid values ($1)', [randomUUID()])
      await outbox.add({ topic: 'booked', payload: null })
    },
  })
  await run.deliver({ id: '', createdAtMs: 1 }, { id: '', createdAtMs: 1 })
  expect(new Set(await ours('outbox')).size).toBe(2)
})

test.for<Options>([
  { handle: ({ downstreamKey }) => downstreamKey('stock') },
  { handleBatch: ({ downstreamKey, messages }) => messages.map((message) => downstreamKey('stock', message)) },
])('R16, R32: a message without an id has no downstream key (%#)', async (handler) => {
  const run = await consume(once, { alreadyDone: { constraint: 'paid_pkey' }, attemptsMax: 1, ...handler })
  await run.deliver({ id: '' })
  expect(run.events).toMatchObject([{ event: 'quarantined', cause: expect.stringContaining('a message with an id') }])
})

test.for(['paid_pkye', 'paid_receipt_plain'])('R32: a consumer does not start with the name %s', async (constraint) => {
  await expect(consume(once, { alreadyDone: { constraint }, handle() {} })).rejects.toThrow(`index "${constraint}"`)
})

test.for([true, 'paid_pkey', {}, { constraint: [] }, { constraint: [''] }])('alreadyDone refuses %j', (given) => {
  const broker = memoryBroker()
  broker.queue('q', { topics: [] })
  const options = { name: 'a', source: broker.source('q'), handle() {}, alreadyDone: given as never }
  expect(() => once.consumer(options)).toThrow('alreadyDone takes')
})

test('R32: a harmless handler runs again, and its events keep their ids on every way to the outbox', async () => {
  let runs = 0
  const run = await consume(once, {
    alreadyDone: 'harmless',
    async handle({ tx, outbox }) {
      if (++runs === 1) await outbox.add({ topic: 'only-first', payload: 0 })
      await outbox.add([1, 2].map((payload) => ({ topic: 'set', payload })))
      await currentOutbox().add({ topic: 'set', payload: 3 })
      await once.in(tx).outbox.add({ topic: 'set', payload: 4 })
    },
  })
  const id = randomUUID()
  await run.deliver({ id }, { id })
  const distinct = "select distinct payload || id from effectively_once.outbox where topic = 'set'"
  expect([runs, (await column(distinct)).length, new Set(await ours('outbox')).size]).toEqual([2, 4, 5])
  await run.deliver({})
  expect([new Set(await ours('outbox')).size, await ours('inbox')]).toEqual([9, []])
})

test('R32: events of a harmless batch keep their ids, however a repeat is batched', async () => {
  const run = await consume(once, {
    alreadyDone: 'harmless',
    handleBatch: ({ messages, outbox }) => outbox.add(messages.map(({ id }) => ({ topic: 'set', payload: id }))),
  })
  const messages = [1, 2, 3].map(() => ({ id: randomUUID() }))
  await run.deliver(...messages)
  await run.deliver(...messages.slice(1))
  expect([(await ours('outbox')).length, new Set(await ours('outbox')).size]).toEqual([5, 3])
})

test('R32, R52: a harmless handler cannot add a message that is sent at most once', async () => {
  const run = await consume(once, {
    alreadyDone: 'harmless',
    attemptsMax: 1,
    handle: ({ outbox }) => outbox.add({ topic: 'reading', payload: 1, delivery: 'at-most-once' }),
  })
  await run.deliver({})
  expect(run.events).toMatchObject([{ event: 'quarantined', cause: expect.stringContaining('would send it again') }])
})

test('R32: a listener reports other errors to onError, and not the violation of its constraint', async () => {
  const errors: unknown[] = []
  const handle: Options['handle'] = ({ tx, message }) => tx.query('insert into paid values ($1)', [message.body])
  const listeners = await once.listen(
    { books: { topics: ['paid'], alreadyDone: { constraint: 'paid_pkey' }, handle, attemptsMax: 1 } },
    { relay: { pollMs: 20 }, onError: (error) => errors.push(error) },
  )
  onTestFinished(() => listeners.stop())
  await once.transaction({ scope: 'shop', key: 'k', payload: null }, ({ outbox }) =>
    outbox.add(['a', 'a', null].map((payload) => ({ topic: 'paid', payload }))),
  )
  await listeners.drain()
  expect([await column('select id from paid'), await ours('inbox'), errors]).toMatchObject([
    ['a'],
    [],
    [{ code: '23502' }],
  ])
})

test('R32: on the memory store an error with the members code and constraint is the violation', async () => {
  const run = await consume(createOnce({ store: memory(), quiet: true }), {
    alreadyDone: { constraint: 'paid_pkey' },
    concurrency: 1,
    handle({ tx }) {
      if (tx.get('a') === 1) throw Object.assign(new Error('exists'), { code: '23505', constraint: 'paid_pkey' })
      tx.put('a', 1)
    },
  })
  await run.deliver({}, {})
  expect(run.names()).toEqual(['applied', 'duplicate'])
})
