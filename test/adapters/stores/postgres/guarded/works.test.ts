/** The guarded pool outside of requests: in consumers, and in the transactions of a job. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../../../src/index.ts'
import { memoryBroker } from '../../../../../tools/memory/broker/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { QUICK } from '../../../../support/scenes/inbox.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>
beforeAll(async () => {
  database = await migratedDatabase()
  pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  once = createOnce({ store: postgres(pool) })
  await pool.query('create table written (name text not null)')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const written = async (like: string): Promise<string[]> =>
  (await pool.query('select name from written where name like $1 order by name', [like])).rows.map(({ name }) => name)

test('the handler of a consumer that fails at first has written each message once', async () => {
  const broker = memoryBroker()
  const queue = broker.queue('orders', { topics: ['#'] })
  const publisher = broker.openPublisher({ publishTimeoutMs: 5_000 })
  const ids = Array.from({ length: 6 }, (_, n) => `message ${n}`)
  for (const id of ids) {
    const message = { id, topic: 'a', orderingKey: null, payload: '1', contentType: 'application/json', headers: {} }
    publisher.publish({ ...message, createdAtMs: 0 }, () => {})
  }
  const failed = new Set<string>()
  const consumer = once.consumer({
    name: 'writer',
    source: broker.source('orders'),
    ...QUICK,
    handle: async ({ message }) => {
      await pool.query('insert into written values ($1)', [message.id])
      if (failed.has(message.id)) return
      failed.add(message.id)
      throw new Error('the first time')
    },
  })
  await consumer.start()
  await eventually('all are written', async () => (await written('message%')).length >= ids.length)
  await eventually('all are acknowledged', () => queue.length === 0)
  await consumer.stop()
  expect(await written('message%')).toEqual(ids)
})

test('a transaction of a job holds the queries of its own function, and the rest of the job commits by itself', async () => {
  const running = once.run({ scope: 'shop', key: randomUUID(), payload: null }, async (op) => {
    await pool.query("insert into written values ('job: outside')")
    await op.transaction('write', async () => {
      await pool.query("insert into written values ('job: inside')")
      throw new Error('the step failed')
    })
  })
  await expect(running).rejects.toThrow('the step failed')
  expect(await written('job%')).toEqual(['job: outside'])
})

test('a relay on the same pool publishes the message of a committed work only', async () => {
  const broker = memoryBroker()
  const queue = broker.queue('orders', { topics: ['#'] })
  const relay = once.relay({ broker })
  await relay.start()
  const place = (fails: boolean) =>
    once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async ({ outbox }) => {
      await pool.query("insert into written values ('relayed')")
      await outbox.add({ topic: 'order.created.v1', payload: null })
      if (fails) throw new Error('the work failed')
    })
  await expect(place(true)).rejects.toThrow('the work failed')
  await place(false)
  await eventually('the message is published', () => queue.length > 0)
  await relay.stop()
  expect([queue.length, await written('relayed')]).toEqual([1, ['relayed']])
})
