import { randomUUID } from 'node:crypto'
import pg from 'pg'
import postgresSql from 'postgres'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../src/adapters/stores/postgres-js/index.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { BATCH_ROWS_MAX, COUNTS_MAX, RepeatCounter } from '../../../src/domain/repeat/counter.ts'
import type { LiveOnce, Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { UNTIL } from '../../support/scenes/list.ts'
import { advance } from '../../support/tables.ts'
import { onceOn } from '../process/rows.ts'
import { countsEveryRepeat, countsOf, entriesOf, newOperation, purgesOldCounts } from './repeats.ts'

async function scene(max = 10) {
  const database = await migratedDatabase()
  const [pool, other] = [max, 2].map((size) => new pg.Pool({ connectionString: database.url, max: size })) as [
    pg.Pool,
    pg.Pool,
  ]
  onTestFinished(() => Promise.all([pool.end(), other.end()]).then(() => database.drop()))
  const rows = async () => (await other.query('select * from effectively_once.repeat')).rows
  return { url: database.url, pool, other, rows }
}

async function replay(once: LiveOnce<unknown>): Promise<string> {
  const { operation, id } = newOperation()
  await once.transaction(operation, () => 1)
  expect(await once.transaction(operation, () => 2)).toMatchObject({ value: 1, replayed: true })
  return id
}

/** A counter of its own, whose `flush` does what the timer does. */
function counterOf(once: object, ...ids: string[]): RepeatCounter {
  const repeats = ids.map((id) => [id, 'run', 'repeated', '', performance.now()] as const)
  return new RepeatCounter(engineOf('test', once), repeats)
}

test('the counts of an operation that is gone do not make its id a message', async () => {
  const { pool } = await scene()
  const once = onceOn(postgres(pool))
  const id = await replay(once)
  await pool.query('delete from effectively_once.operation')
  expect(await once.admin.timeline({ messageId: id })).toMatchObject({ entries: [] })
})

describe('every repeat is counted', () => {
  test('on a guarded pool with encryption, without keys or payloads', async () => {
    const { pool, rows } = await scene()
    const encryption = { current: 'k1', keys: { k1: Buffer.alloc(32, 1) } }
    const once = onceOn(postgres(guardedPool(pool)), { encryption })
    await countsEveryRepeat(once)
    expect(JSON.stringify(await rows())).not.toContain('MARKER')
    await purgesOldCounts(once, (ms) => advance(pool, ms))
  })

  test('on postgres.js', async () => {
    const sql = postgresSql((await scene()).url)
    onTestFinished(() => sql.end())
    await countsEveryRepeat(onceOn(postgresJs(sql)))
  })

  test('on PGlite, but not while a transaction has its session', async () => {
    const pool = migratedPglite()
    onTestFinished(() => pool.end())
    const once = onceOn(postgres(pool))
    await once.migrate()
    // The repeat of an atomic request would wait for the only session.
    await countsEveryRepeat(once, ['run'])
    const id = randomUUID()
    const counter = counterOf(once, id)
    await once.transaction(newOperation().operation, async ({ tx }) => {
      await (tx as pg.PoolClient).query('select 1')
      await counter.flush()
    })
    expect(await countsOf(once, id)).toEqual([])
    await counter.flush()
    expect(await countsOf(once, id)).toEqual(['run repeated 1'])
  }, 120_000)

  test.skipIf(sharedMongo === undefined)('on MongoDB', async () => {
    const { db } = await freshDatabase(sharedMongo)
    const once = onceOn(mongodb(db))
    const rows = db.collection('effectively_once.repeat')
    await countsEveryRepeat(once)
    expect(JSON.stringify(await rows.find().toArray())).not.toContain('MARKER')
    expect(await rows.indexExists('last_at')).toBe(true)
    await purgesOldCounts(once, (ms) => rows.updateMany({}, [{ $set: { lastAt: { $subtract: ['$lastAt', ms] } } }]))
  })
})

test('repeats of a statement and of a claim are counted, also if the caller rolls back', async () => {
  const { pool } = await scene()
  const once = onceOn(postgres(pool))
  const { operation, id } = newOperation()
  for (let calls = 0; calls < 2; calls++) await once.statement(operation, { text: 'select 1 as one' })
  const client = await pool.connect()
  await client.query('begin')
  await once.in(client).claim(operation)
  await once.in(client).claim({ ...operation, payload: 'other' })
  await engineOf('test', once).repeats.flush()
  await client.query('rollback')
  client.release()
  expect(await countsOf(once, id)).toEqual(['run mismatch 1', 'run repeated 2'])
})

test('a duplicate at a listener is counted under the id of its event', async () => {
  const once = onceOn(postgres((await scene()).pool))
  const listeners = await once.listen({ stock: { topics: ['paid'], handle() {} } })
  const id = randomUUID()
  for (let sent = 0; sent < 2; sent++) {
    await once.transaction(newOperation().operation, ({ outbox }) => outbox.add({ id, topic: 'paid', payload: 1 }))
    await listeners.drain()
  }
  expect((await entriesOf(once, id)).entries).toMatchObject([
    { id, name: 'stock', text: 'The listener "stock" got the message once more and skipped it as a duplicate.' },
  ])
})

test('a replay writes nothing, and close writes its count', async () => {
  const { pool, rows } = await scene()
  const once = onceOn(postgres(pool))
  const id = await replay(once)
  expect(await rows()).toEqual([])
  await once.close()
  expect(await rows()).toMatchObject([{ id, count: '1' }])
})

test('a timer writes the counts, and does not keep the process alive', async () => {
  const { pool, rows } = await scene()
  vi.stubEnv('NODE_ENV', 'development')
  const timers = vi.spyOn(globalThis, 'setTimeout')
  onTestFinished(() => void vi.unstubAllEnvs())
  counterOf(onceOn(postgres(pool)), randomUUID())
  const held = timers.mock.results.map(({ value }) => (value as NodeJS.Timeout).hasRef())
  timers.mockRestore()
  expect(held).toEqual([false])
  await replay(onceOn(postgres(pool)))
  await expect.poll(rows, UNTIL).toHaveLength(2)
})

test('the counts wait while only one connection is free', async () => {
  const { pool, rows } = await scene(2)
  const counter = counterOf(onceOn(postgres(pool)), randomUUID())
  const client = await pool.connect()
  await counter.flush()
  client.release()
  expect(await rows()).toEqual([])
  await counter.flush()
  expect(await rows()).toHaveLength(1)
})

test('a flood is written in batches, and the repeats that found no room are counted', async () => {
  const { pool, rows } = await scene()
  const once = onceOn(postgres(pool))
  const ids = Array.from({ length: COUNTS_MAX + 7 }, () => randomUUID())
  const counter = counterOf(once, ...ids, ...ids)
  await counter.flush()
  expect(await rows()).toHaveLength(BATCH_ROWS_MAX + 1)
  await counter.flush(true)
  expect(await entriesOf(once, ...ids.slice(COUNTS_MAX - 1))).toMatchObject({
    entries: [{ count: 2 }],
    unrecorded: [expect.stringContaining('dropped 14 of')],
  })
})

test('two processes add up their counts of the same operations', async () => {
  const { pool, rows } = await scene()
  const ids = Array.from({ length: 500 }, () => randomUUID())
  const flushes = [ids, ids.toReversed()].map((ordered) => counterOf(onceOn(postgres(pool)), ...ordered).flush())
  await Promise.all(flushes)
  expect((await rows()).map(({ count }) => count)).toEqual(ids.map(() => '2'))
})

test('a write gives up on a locked table, and its repeats count as dropped', async () => {
  const { pool, other } = await scene()
  const once = onceOn(postgres(pool))
  const locker = await other.connect()
  await locker.query('begin; lock table effectively_once.repeat')
  const lost = await replay(once)
  await engineOf('test', once).repeats.flush()
  locker.release(true)
  expect(await entriesOf(once, lost)).toMatchObject({
    entries: [],
    unrecorded: [expect.stringContaining('dropped 1 of')],
  })
})

test('a missing table gives one warning, and stops neither calls nor the purge', async () => {
  const { pool } = await scene()
  const warnings: Warning[] = []
  const once = onceOn(postgres(pool), { onEvent: (warning: Warning) => warnings.push(warning) })
  await pool.query('drop table effectively_once.repeat')
  for (let tries = 0; tries < 2; tries++) {
    expect((await entriesOf(once, await replay(once))).unrecorded).toEqual([expect.stringContaining('Run migrate')])
  }
  expect(await once.admin.purge()).toMatchObject({ complete: true })
  expect(warnings.map(({ code }) => code)).toEqual(['repeats-refused'])
})

test('a store without counts says so', async () => {
  const once = onceOn(memory())
  const id = await replay(once)
  expect((await entriesOf(once, id)).unrecorded).toEqual(['The store "memory" does not record repeats and duplicates.'])
})
