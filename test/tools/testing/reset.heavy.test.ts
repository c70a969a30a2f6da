import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createLedger, transfer } from '../../../src/adapters/ledger/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { resetData } from '../../../tools/testing/reset.ts'
import { migratedDatabase } from '../../support/database.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'

const ORDER = { scope: 'shop', key: 'order:1', payload: null }

async function openPool(): Promise<pg.Pool> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return pool
}

const STORES = {
  memory: async () => memory(),
  postgres: async () => postgres(await openPool()),
  mongodb: async () => mongodb((await freshDatabase(sharedMongo)).db),
}

function onceOn(store: object) {
  const once = createOnce({ store: store as Store<unknown>, quiet: true })
  onTestFinished(() => once.close())
  return once
}

test.for(['memory', 'postgres', 'mongodb'] as const)(
  'on %s the same keys work again, and running workers and listeners serve them',
  async (name, { skip }) => {
    skip(name === 'mongodb' && sharedMongo === undefined)
    const once = onceOn(await STORES[name]())
    const seen: string[] = []
    const job = once.define('job', { handler: () => void seen.push('job') })
    const worker = once.worker({ kinds: [job] })
    await worker.start()
    const listeners = await once.listen({ mail: { topics: ['made'], handle: () => void seen.push('event') } })
    const stream = { scope: 'shop', name: 'import' }
    for (let round = 0; round < 2; round += 1) {
      await job.start({ ...ORDER, scope: 'jobs' })
      await once.chunk(stream, ({ position }) => seen.push(`from ${String(position)}`))
      await once.transaction(ORDER, async ({ outbox }) => {
        await outbox.add({ topic: 'made', orderingKey: 'order', payload: 1 })
        // No listener takes it, so the relay stops its key.
        await outbox.add({ topic: 'unwanted', orderingKey: 'order', payload: 1 })
      })
      await Promise.all([worker.drain(), listeners.drain()])
      expect(seen.splice(0).sort()).toEqual(['event', 'from undefined', 'job'])
      await resetData(once)
    }

    // The subscriptions of stopped listeners would refuse a relay.
    await listeners.stop()
    await resetData(once)
    await once.relay({ broker: memoryBroker() }).start()
  },
)

test('a job that is running ends before the reset, and leaves no record', async () => {
  const once = onceOn(memory())
  let ended = 0
  const job = once.define('job', { handler: () => new Promise((end) => setTimeout(() => end(++ended), 50)) })
  await once.worker({ kinds: [job] }).start()
  await job.start(ORDER)
  await resetData(once)
  expect(ended).toBe(1)
  expect(await job.run(ORDER)).toMatchObject({ value: 2 })
})

test('on PostgreSQL each table is emptied or kept on purpose, and the ledger is append-only again', async () => {
  const pool = await openPool()
  const once = createOnce({ store: postgres(pool, { environment: 'test' }), quiet: true })
  await once.check()
  await createLedger(pool).post({ id: 'one', movements: transfer('a', 'b', 1n, 'EUR') })
  await pool.query(`
    create table effectively_once.orders as select 1;
    insert into effectively_once.audit (actor, act, subject, reason) values ('a', 'b', 'c', 'd');
    create table emptied (name text);
    create function note() returns trigger language plpgsql as 'begin insert into emptied values (tg_table_name); return null; end'`)
  const { rows } = await pool.query(`select tablename from pg_tables where schemaname = 'effectively_once' order by 1`)
  const tables = rows.map(({ tablename }) => tablename as string)
  for (const table of tables) {
    await pool.query(`create trigger note after delete on effectively_once.${table} execute function note()`)
  }
  await resetData(once)

  const emptied = (await pool.query('select name from emptied')).rows.map(({ name }) => name)
  const kept = ['migration', 'orders', 'outbox_lane', 'process', 'route', 'secret', 'server_start', 'server_writer']
  const cascaded = ['job_event', 'job_latest', 'step']
  expect(tables.filter((table) => ![...emptied, ...cascaded].includes(table))).toEqual(kept)
  expect((await pool.query('select from effectively_once.ledger_entry')).rowCount).toBe(0)
  await expect(pool.query('truncate effectively_once.ledger_movement')).rejects.toThrow('append-only')
  await expect(postgres(pool, { environment: 'other' }).check()).rejects.toMatchObject({ code: 'WRONG_ENVIRONMENT' })
})

test('a database of another environment, or one in use, and a process that is no test are refused', async () => {
  const [pool, used] = [await openPool(), memory()]
  await postgres(pool, { environment: 'production' }).check()
  await (await used.processes?.())?.write(randomUUID(), '{}', 60_000)
  const refusals = [
    [onceOn(postgres(pool)), 'test', 'its environment is "production"'],
    [onceOn(used), 'test', 'a process outside tests'],
    [onceOn({ ...memory(), wiper: undefined }), 'test', 'cannot empty the store'],
    [onceOn(memory()), 'development', 'set NODE_ENV=test'],
  ] as const
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const [once, environment, message] of refusals) {
    await once.transaction(ORDER, () => 1)
    vi.stubEnv('NODE_ENV', environment)
    await expect(resetData(once)).rejects.toThrow(message)
    expect(await once.transaction(ORDER, () => 2)).toMatchObject({ value: 1 })
  }
})
