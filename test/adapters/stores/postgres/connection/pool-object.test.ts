/** The pool object of the application: frozen, spied on, exhausted, or one of two. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { currentTransaction } from '../../../../../src/adapters/stores/postgres/guarded/current-transaction.ts'
import { poolInside } from '../../../../../src/adapters/stores/postgres/guarded/guarded-pool.ts'
import type { PlainPool } from '../../../../../src/adapters/stores/postgres/guarded/plain-pool.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { tcpProxy } from '../../../../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../../../../support/database.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())
const failed = new Error('the work failed')
const INSERT = 'insert into written values (1)'

function newPool(connectionString = database.url): pg.Pool {
  return new pg.Pool({ connectionString, max: 2 })
}

let plain: pg.Pool
beforeEach(async () => {
  plain = newPool()
  await plain.query('create table if not exists written (n int); delete from written')
  return () => plain.end()
})

const rows = async (pool = plain) => (await pool.query('table written')).rowCount

async function failAfter(pool: pg.Pool, work: () => unknown = () => pool.query(INSERT)): Promise<void> {
  const once = createOnce({ store: postgres(pool) })
  const running = once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async () => {
    await work()
    throw failed
  })
  await expect(running).rejects.toBe(failed)
}

test('a frozen pool works with and without guardedPool', async () => {
  const frozen = Object.freeze({ connect: plain.connect.bind(plain), query: plain.query.bind(plain) }) as pg.Pool
  await failAfter(frozen, () => {})
  await failAfter(guardedPool(frozen))
  expect(await rows()).toBe(0)
})

test.each(['pool', 'class'])('a spy on connect of the %s is still a spy after postgres()', async (place) => {
  const spy = vi.spyOn(place === 'pool' ? plain : (Object.getPrototypeOf(pg.Pool.prototype) as pg.Pool), 'connect')
  onTestFinished(() => spy.mockRestore())
  await failAfter(plain, () => {})
  expect(Reflect.get(plain, 'connect')).toHaveBeenCalled()
})

test('a spy on a guarded pool sees its queries, and the pool is guarded during and after it', async () => {
  const pool = guardedPool(plain)
  const spy = vi.spyOn(pool, 'query')
  await failAfter(pool)
  expect(spy.mock.calls).toEqual([[INSERT]])
  spy.mockRestore()
  await failAfter(pool)
  expect(await rows(pool)).toBe(0)
})

test('a callback that waits for a client does not join the work that releases one', async () => {
  const pool = guardedPool(plain)
  const early = await pool.connect()
  const { promise: waiting, resolve: begin } = Promise.withResolvers<void>()
  const elsewhere = waiting.then(
    () =>
      new Promise((resolve) => {
        pool.connect((_error, _client, release) => {
          release()
          resolve(pool.query(INSERT))
        })
      }),
  )
  await failAfter(pool, async () => {
    begin()
    await waiting
    early.release()
    await elsewhere
  })
  expect(await rows()).toBe(1)
})

test('a second copy of the package shares the savepoints and turns of a work', async () => {
  const file = '../../../../../src/adapters/stores/postgres/guarded/current-transaction.ts?second'
  const second = ((await import(file)) as { currentTransaction: typeof currentTransaction }).currentTransaction
  const pool = guardedPool(plain)
  const inside = poolInside(pool) as PlainPool
  expect(second).not.toBe(currentTransaction)
  await failAfter(pool, () => expect(second(inside) === currentTransaction(inside)).toBe(true))
})

test('with two databases, a work holds only the queries to its own', async () => {
  const second = await migratedDatabase()
  const pools = [guardedPool(plain), guardedPool(newPool(second.url))] as const
  onTestFinished(() => pools[1].end().then(() => second.drop()))
  await pools[1].query('create table written (n int)')
  postgres(pools[1])
  await failAfter(pools[0], () => Promise.all(pools.map((pool) => pool.query(INSERT))))
  expect(await Promise.all(pools.map(rows))).toEqual([0, 1])
})

test('if the answer to a COMMIT never comes, works share no connection and each writes once', async () => {
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = guardedPool(new pg.Pool({ connectionString: proxy.through(database.url), max: 3 }))
  onTestFinished(() => pool.end().then(() => proxy.close()))
  const call = (n: number, answerTimeoutMs = 60_000) =>
    createOnce({ store: postgres(pool, { answerTimeoutMs, acquireTimeoutMs: 60_000 }) }).transaction(
      { scope: 'shop', key: `order ${n}`, payload: null },
      async () => void (await pool.query('insert into written values (txid_current())')),
    )
  const fault = proxy.swallow('eo_commit', { cut: false })
  const unanswered = (async () => {
    // On a busy machine the limit may end an attempt before its COMMIT.
    while (fault.count === 0) await call(0, 300).catch(() => {})
  })()
  await Promise.race([fault.met, unanswered])
  fault.disarm()
  await Promise.all([unanswered, ...Array.from({ length: 10 }, (_, n) => call(n + 1))])
  await call(0)
  expect([await rows(), (await plain.query('select distinct n from written')).rowCount]).toEqual([11, 11])
})
