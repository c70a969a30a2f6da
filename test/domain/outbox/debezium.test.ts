/** `outbox.readBy: 'debezium'` without Debezium. ./debezium.release.test.ts has the real one. */
import { randomUUID } from 'node:crypto'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { deliveryOf } from '../../../src/contracts/broker/read-relay-headers.ts'
import { createOnce, type Message } from '../../../src/index.ts'
import { memory, memoryBroker } from '../../../tools/testing/index.ts'
import { migratedDatabase } from '../../support/database.ts'

const outbox = { readBy: 'debezium' } as const
const ORDER = { topic: 'order', payload: 1 }
const operation = () => ({ scope: 'orders', key: randomUUID(), payload: null })

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
const once = createOnce({ store: postgres(pool), outbox })
await pool.query(`
  create table seen (n serial, topic text);
  create function see() returns trigger language plpgsql as 'begin insert into seen (topic) values (new.topic); return null; end';
  create trigger see after insert on effectively_once.outbox for each row execute function see()`)
beforeEach(() => pool.query('delete from seen; delete from effectively_once.outbox'))
afterAll(() => pool.end().then(() => database.drop()))

const topicsIn = async (table: string) => (await pool.query(`select topic from ${table}`)).rows.map((row) => row.topic)

async function begin(statement: string): Promise<pg.PoolClient> {
  const client = await pool.connect()
  onTestFinished(() => client.release(true))
  await client.query(statement)
  return client
}

test('writers under SERIALIZABLE do not fail each other, and keep their settings', async () => {
  await pool.query('vacuum analyze effectively_once.outbox')
  const writers = [await begin('begin isolation level serializable'), await begin('begin isolation level serializable')]
  for (const tx of [...writers, ...writers]) await Promise.all([1, 2].map(() => once.in(tx).outbox.add(ORDER)))
  for (const tx of writers) {
    expect((await tx.query('show enable_seqscan')).rows).toEqual([{ enable_seqscan: 'on' }])
    expect((await tx.query('commit')).command).toBe('COMMIT')
  }
})

test.for(['on', 'off'])("the application's own enable_seqscan = %s stays, also after concurrent calls", async (own) => {
  const tx = await begin(`begin; set local enable_seqscan = ${own}`)
  await Promise.all([[ORDER], [ORDER, ORDER], [ORDER]].map((messages) => once.in(tx).outbox.add(messages)))
  expect((await tx.query('show enable_seqscan')).rows).toEqual([{ enable_seqscan: own }])
})

test("a deferred trigger of a work runs with the application's own enable_seqscan", async () => {
  await pool.query(`
    create table orders (topic text);
    create function see_setting() returns trigger language plpgsql
      as $$ begin insert into seen (topic) values (current_setting('enable_seqscan')); return null; end $$;
    create constraint trigger late after insert on orders initially deferred for each row execute function see_setting()`)
  for (const own of ['off', 'on']) {
    await once.transaction(operation(), async (work) => {
      await work.tx.query(`set local enable_seqscan = ${own}; insert into orders default values`)
      await work.outbox.add([ORDER, ORDER])
    })
  }
  expect(await topicsIn("seen where topic <> 'order' order by n")).toEqual(['off', 'on'])
})

test("each way to add a message inserts its row and deletes it, and leaves a relay's rows", async () => {
  const named = (...topics: string[]): Message[] => topics.map((topic) => ({ topic, payload: 1 }))
  await createOnce({ store: postgres(pool) }).transaction(operation(), (work) => work.outbox.add(named('relay')))
  await once.transaction(operation(), (work) => work.outbox.add(named('a', 'b')))
  await once.transaction(operation(), (work) => work.outbox.add(named('c')), { optimistic: true })
  const tx = await begin('begin')
  await Promise.all([once.in(tx).outbox.add(named('d', 'e')), once.in(tx).outbox.add(named('f'))])
  await tx.query('commit')
  await once.transaction(operation(), async () => {
    const lent = await guardedPool(pool).connect()
    await lent.query('begin')
    await once.in(lent).outbox.add(named('g'))
    await lent.query('commit')
    lent.release()
  })
  await new Kysely({ dialect: new PostgresDialect({ pool }) })
    .transaction()
    .execute((trx) => Promise.all(['h', 'i'].map((topic) => once.in(trx).outbox.add(named(topic)))))
  expect(await topicsIn('seen order by n')).toEqual(['relay', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i'])
  expect(await topicsIn('effectively_once.outbox')).toEqual(['relay'])
})

test('the memory store keeps the messages as history, so none waits for a relay', async () => {
  const store = memory()
  await createOnce({ store, outbox }).transaction(operation(), (work) => work.outbox.add(ORDER))
  expect([store.outbox.unsettled().pending, store.outbox.history]).toMatchObject([[], [{ topic: 'order' }]])
})

test('features that need a relay are refused by name', async () => {
  const refusal = (name: string) => new TypeError(`${name} cannot be used with outbox.readBy "debezium"`)
  const keys = { current: 'a', keys: { a: new Uint8Array(32).fill(7) } }
  const add = (message: Partial<Message>) =>
    once.transaction(operation(), (work) => work.outbox.add({ ...ORDER, ...message }))
  expect(() => createOnce({ store: memory(), outbox, encryption: keys })).toThrow(refusal('encryption'))
  expect(() => once.relay({ broker: memoryBroker() })).toThrow(refusal('once.relay'))
  await expect(once.listen({ mail: { topics: ['order'], handle() {} } })).rejects.toThrow(refusal('once.listen'))
  await expect(add({ delivery: 'at-most-once' })).rejects.toThrow(refusal('message.delivery "at-most-once"'))
  const bytes = { payload: new Uint8Array(1), contentType: 'image/png' }
  await expect(add(bytes)).rejects.toThrow(refusal('a message.payload of bytes'))
  await expect(add({ payload: null, orderingKey: 'a', tombstone: true })).rejects.toThrow(refusal('message.tombstone'))
  await expect(add({ payload: 'x'.repeat(900_000) })).rejects.toThrow('outbox.payloadBytesMax')
})

test('a slot with a name that PostgreSQL would refuse is refused', () => {
  expect(() => createOnce({ store: memory(), outbox: { ...outbox, slot: 'Outbox' } })).toThrow('outbox.slot takes')
})

test('a delivery has the headers that are packed in eo-headers, unless they are unreadable', () => {
  const native = { body: new Uint8Array(), source: 'orders', topic: 'orders', redelivered: false }
  const of = (packed: string) => deliveryOf({ ...native, headers: { 'eo-id': '7', id: '7', 'eo-headers': packed } })
  expect(of('{"id":"mine","eo-reply-to":"answers"}')).toMatchObject({
    messageId: '7',
    replyTo: 'answers',
    headers: { id: 'mine' },
  })
  for (const packed of ['{', 'null', '"text"', '[1]']) {
    expect(of(packed).headers).toEqual({ 'eo-id': '7', id: '7', 'eo-headers': packed })
  }
})
