/** Consumers that return a result, and their replies. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, describe, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { type BrokerDelivery, createOnce, type LiveConsumerOptions, type LiveOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { consume } from '../../support/scenes/consume.ts'
import { KEYS } from '../../support/scenes/encrypted-shop.ts'
import { empty } from '../../support/tables.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url, max: 8 })
await pool.query('create table tickets (number serial)')
afterEach(async () => {
  await empty(pool)
  await pool.query('truncate tickets restart identity')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const onPostgres = () => createOnce({ store: postgres(pool), quiet: true })
const encrypted = () => createOnce({ store: postgres(pool), encryption: KEYS, quiet: true })
const count = async (from: string) => (await pool.query(`select from ${from}`)).rowCount

/** A consumer whose handler returns a new number each time, and the queue `answers`. */
async function replying<Tx>(once: LiveOnce<Tx>, options: Partial<LiveConsumerOptions<Tx>> = {}) {
  const broker = memoryBroker()
  broker.queue('answers', { topics: [] })
  const arrived: BrokerDelivery[] = []
  const onDelivery = (delivery: BrokerDelivery) => void (delivery.redelivered || arrived.push(delivery))
  await broker.source('answers').subscribe({ prefetch: 100, onDelivery }, AbortSignal.timeout(60_000))
  let number = 0
  const handle = options.handleBatch === undefined ? () => ({ number: ++number }) : undefined
  return {
    ...(await consume(once, { replies: true, eager: true, handle, ...options }, broker)),
    broker,
    arrived,
    async replies(expected: number) {
      await eventually('the replies', () => arrived.length >= expected)
      return arrived.map(({ correlationId, body }) => `${correlationId} ${Buffer.from(body).toString()}`)
    },
  }
}

const request = (correlationId: string, id: string = randomUUID()) => ({ id, replyTo: 'answers', correlationId })

describe.each([
  ['postgres, encrypted', encrypted],
  ['memory', () => createOnce({ store: memory(), quiet: true })],
] as [string, () => LiveOnce<unknown>][])('%s', (_name, open) => {
  test('R65: a duplicate gets the first result, with its own correlation id, and other content gets none', async () => {
    const run = await replying(open())
    const id = randomUUID()
    await run.deliver({ id })
    await run.deliver({ ...request('other', id), payload: '1' })
    await run.deliver(request('b', id))
    await run.deliver({ id, replyTo: 'answers' })
    expect(await run.replies(2)).toEqual(['b {"number":1}', `${id} {"number":1}`])
    expect(new Set(run.arrived.map(({ messageId, type }) => `${messageId} ${type}`)).size).toBe(1)
    expect(run.arrived[0]?.type).toBe('work.reply')
  })

  test('R65: duplicates that are delivered again together each get their reply', async () => {
    const once = open()
    const first = await replying(once, { concurrency: 1 })
    const requests = ['a', 'b'].map((name) => request(name))
    await first.deliver(...requests.map(({ id }) => ({ id })))
    await first.consumer.stop()
    const delivered = first.deliver(...requests)
    let taken = 0
    const onDelivery = () => void (taken += 1)
    const dying = await first.broker.source('work').subscribe({ prefetch: 2, onDelivery }, AbortSignal.timeout(60_000))
    await eventually('both are taken', () => taken === 2)
    await dying.close()
    await consume(once, { replies: true, handle: () => 'again' }, first.broker)
    await delivered
    expect(await first.replies(0)).toEqual(['a {"number":1}', 'b {"number":2}'])
  })

  test('R65: each request of a batch gets its reply, although the connection is lost after the commit', async () => {
    let applied = 0
    const run = await replying(open(), {
      onEvent: ({ event }) => void (event === 'applied' && ++applied === 1 && run.broker.disconnect()),
      handleBatch: ({ messages }) => messages.map(({ correlationId }) => correlationId),
    })
    const requests = ['a', 'b', 'c'].map((name) => request(name))
    await run.deliver(...requests)
    await eventually('all three', async () => new Set(await run.replies(0)).size === 3)
    expect([[...new Set(await run.replies(3))].sort(), applied]).toEqual([['a "a"', 'b "b"', 'c "c"'], 3])
  })

  test('R65: a refused reply is tried again uncounted, and holds up no other request', async () => {
    const once = open()
    const run = await replying(once, { attemptsMax: 1, concurrency: 1 })
    const full = run.broker.queue('full', { topics: [], lengthMax: 1 })
    await run.deliver(...['a', 'b'].map((name) => ({ ...request(name), replyTo: 'full' })), request('c'))
    await eventually('three tries', () => run.names().filter((name) => name === 'unanswered').length >= 3)
    expect(await run.replies(1)).toEqual(['c {"number":3}'])
    const seen: string[] = []
    const onDelivery = (delivery: BrokerDelivery) => {
      seen.push(Buffer.from(delivery.body).toString())
      reader.ack([delivery])
    }
    const reader = await run.broker
      .source(full.name)
      .subscribe({ prefetch: 1, onDelivery }, AbortSignal.timeout(60_000))
    await eventually('both replies', () => seen.length === 2)
    expect([seen, run.names().includes('quarantined')]).toEqual([['{"number":1}', '{"number":2}'], false])
  })

  test.for([
    { header: 'customer', value: 42 },
    { orderingKey: 'c-42' },
    { messageId: 'm-1' },
    { field: 'number', value: 1 },
  ])('R65: erasing by %j empties one result, and a repeat is told so and does not run', async (messages) => {
    const once = open()
    const run = await replying(once)
    const mine = { ...request('a', 'm-1'), headers: { Customer: '42' }, orderingKey: 'c-42' }
    const other = { ...request('b', 'm-2'), headers: { Customer: '43' }, orderingKey: 'c-43' }
    await run.deliver(mine)
    await run.deliver(other)
    const erase = () => once.admin.erase({ messages }, { actor: 'ann', reason: 'ticket 7', batchRows: 1 })
    expect([await erase(), await erase()]).toMatchObject([{ messages: 1, complete: true }, { messages: 0 }])
    await run.deliver(mine)
    await run.deliver(other)
    expect((await run.replies(4)).slice(2)).toEqual(['a {"error":"ERASED"}', 'b {"number":2}'])
    expect(run.arrived[2]?.type).toBe('work.erased')
  })

  test('R65: a result whose reply is not sent yet is not erased', async () => {
    const once = open()
    const run = await replying(once)
    run.broker.queue('full', { topics: [], lengthMax: 0 })
    await run.deliver({ ...request('a'), replyTo: 'full' })
    const report = await once.admin.erase({ messages: { field: 'number', value: 1 } }, { actor: 'ann', reason: '7' })
    expect(report).toMatchObject({ messages: 0, left: [{ of: 'inbox', reason: 'waiting' }] })
  })

  test('R65: a request that failed first is answered from the waiting table', async () => {
    const run = await replying(open(), {
      handle({ message }) {
        if (message.attempt === 1) throw new Error('not yet')
        return message.attempt
      },
    })
    await run.deliver(request('a'))
    expect(await run.replies(1)).toEqual(['a 2'])
    await run.consumer.drain()
    expect([run.names(), await count('effectively_once.inbox_waiting')]).toEqual([['waiting', 'applied'], 0])
  })
})

test('R65, T2: an encrypted result is not readable, and a process without the key leaves its repeat to one with it', async () => {
  const same = request('a')
  const first = await replying(encrypted(), { handle: () => '4242424242424242' })
  await first.deliver(same)
  await first.consumer.stop()
  expect(await count("effectively_once.inbox where result like 'encrypted:%' and result not like '%42424242%'")).toBe(1)
  const keyless = await replying(onPostgres())
  await keyless.deliver(same)
  await keyless.consumer.stop()
  expect([keyless.arrived, keyless.events[1]]).toMatchObject([[], { event: 'unanswered', willRetry: true }])
  expect(await (await replying(encrypted())).replies(1)).toEqual(['a "4242424242424242"'])
})

test('R65: a reply whose queue is gone is reported, and its request is done', async () => {
  const run = await replying(onPostgres())
  await run.deliver({ ...request('a'), replyTo: 'gone' })
  expect(run.events).toMatchObject([{ event: 'applied' }, { event: 'unanswered', willRetry: false }])
  expect(await count('effectively_once.inbox_waiting')).toBe(0)
})

test.for([
  ['without replies', { replies: undefined, handle: ({ tx }) => tx.query('select 1') }],
  ['that returns undefined', { handle() {} }],
] as [string, Partial<LiveConsumerOptions<pg.PoolClient>>][])(
  'R65: a handler %s stores and sends nothing',
  async ([, options]) => {
    const run = await replying(onPostgres(), options)
    const same = request('a')
    await run.deliver(same, same)
    expect([run.names(), run.arrived]).toEqual([['applied', 'duplicate'], []])
    expect(await count('effectively_once.inbox where result is not null')).toBe(0)
  },
)

test.for([
  ['plain JSON', { handle: ({ tx }) => tx.query('insert into tickets default values') }],
  ['one result for each', { handleBatch: ({ tx }) => tx.query('insert into tickets default values').then(() => []) }],
] as [string, Partial<LiveConsumerOptions<pg.PoolClient>>][])('R65: a result must be %s', async ([cause, options]) => {
  const run = await replying(onPostgres(), { ...options, attemptsMax: 1 })
  await run.deliver(request('a'))
  expect(run.events).toMatchObject([{ event: 'quarantined', cause: expect.stringContaining(cause) }])
  expect(await count('tickets')).toBe(0)
})

test('R65: replies is refused with alreadyDone, with a source that cannot reply and with an earlier store', async () => {
  await expect(replying(onPostgres(), { alreadyDone: 'harmless' })).rejects.toThrow('replies needs')
  await expect(
    replying(onPostgres(), { source: { name: 'q', subscribe: () => Promise.reject(new Error('unused')) } }),
  ).rejects.toThrow('replies needs')
})
