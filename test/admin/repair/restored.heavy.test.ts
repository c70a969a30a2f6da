/** `restored` on each store that has it, and what only one of them does. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { HEARTBEATS } from '../../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { LANES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { PROGRESS } from '../../../src/adapters/stores/mongodb/progress/documents.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { ACT, application } from '../../adapters/stores/postgres/moves.ts'
import { advance, freshDatabase, reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { type Database, lost, restoredTests } from './restored.cases.ts'

const HOUR = 3_600_000

async function onPostgres(): Promise<Database> {
  const { root, url } = await application()
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {})
  onTestFinished(() => pool.end())
  return {
    store: postgres(pool),
    async states() {
      const { rows } = await root.query(`select kind || ' ' || state as job from effectively_once.operation
        where kind is not null order by kind, state::text`)
      return rows.map((row: { job: string }) => row.job)
    },
    age: (ms) =>
      root.query(`update effectively_once.step set created_at = created_at - interval '${ms} ms';
        update effectively_once.operation set created_at = created_at - interval '${ms} ms'`),
    endWaits: () => root.query('update effectively_once.operation set due_at = now(), waits_until = now()'),
    moveSchedules: (at) =>
      root.query(
        `update effectively_once.progress set position = position::jsonb || jsonb_build_object('at', $1::text)`,
        [at],
      ),
    async forgetSessions() {
      const clients = await Promise.all(Array.from({ length: pool.totalCount }, () => pool.connect()))
      await Promise.all(clients.map((client) => client.query('select').finally(() => client.release())))
    },
  }
}

async function onMongo(): Promise<Database> {
  const { db } = await reusedDatabase(sharedMongo)
  const [jobs, progress] = [db.collection(JOBS.name), db.collection(PROGRESS.name)]
  return {
    store: mongodb(db),
    states: async () =>
      (await jobs.find({ 'job.kind': { $type: 'string' } }).toArray())
        .map(({ job, state }) => `${job.kind} ${state}`)
        .sort(),
    age: (ms) => advance(db, ms),
    endWaits: () => jobs.updateMany({}, [{ $set: { 'job.dueAt': '$$NOW', 'job.waitsUntil': '$$NOW' } }]),
    async moveSchedules(at) {
      for (const { _id, position } of await progress.find().toArray())
        await progress.updateOne({ _id }, { $set: { position: JSON.stringify({ ...JSON.parse(position), at }) } })
    },
  }
}

describe('PostgreSQL', () => {
  restoredTests(onPostgres)

  test('sequences skip only when asked and confirmed, and keep half of their remaining numbers', async () => {
    const { root, role, pool } = await application()
    const once = createOnce({ store: postgres(pool), quiet: true })
    await root.query(`create table orders (id serial, invoice bigint generated always as identity, small smallint);
    create sequence wide owned by orders.small; create sequence down increment -2; create sequence round maxvalue 9 cycle;
    insert into orders default values; grant all on all sequences in schema public to ${role}`)
    const next = async () => {
      const names = ['orders_id_seq', 'orders_invoice_seq', 'wide', 'down', 'round']
      const { rows } = await root.query('select nextval(name)::int as n from unnest($1::text[]) name', [names])
      return rows.map((row: { n: number }) => row.n)
    }
    const skip = { skipSequences: 1_000_000, keepSequences: ['public.orders_invoice_seq'] }
    expect(await once.admin.restored({ ...lost(), ...skip })).toMatchObject({ answer: 'planned' })
    expect(await once.admin.audit()).toEqual([])
    await once.admin.restored({ ...lost(), confirm: true })
    expect(await next()).toEqual([2, 2, 1, -1, 1])
    const { sequences } = await once.admin.restored({ ...lost(), ...skip, confirm: true })
    expect(sequences).toHaveLength(4)
    expect(await next()).toEqual([1_000_003, 3, 16_385, -2_000_003, 2])
    await expect(once.admin.restored({ ...lost(), keepSequences: ['orders'] })).rejects.toThrow(
      /as the plan lists them/,
    )
  })
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  restoredTests(onMongo)

  test('a process with a heartbeat counts as one at work, and afterwards the database is adopted', async () => {
    const { db } = await freshDatabase(sharedMongo)
    const { admin } = createOnce({ store: mongodb(db), quiet: true })
    const confirm = async () => (await admin.restored({ ...lost(), confirm: true })).answer
    await db.collection(LANES.name).insertOne({ cluster: 'the original', leaseUntil: null })
    await db.collection(HEARTBEATS).insertOne({ process: '1 on another host', at: new Date(Date.now() + HOUR) })
    expect(await confirm()).toBe('inUse')
    await db.collection(HEARTBEATS).updateMany({}, { $set: { at: new Date(Date.now() - HOUR) } })
    expect(await confirm()).toBe('restored')
    expect(await db.collection(LANES.name).countDocuments({ cluster: 'the original' })).toBe(0)
  })
})

test('a wrong window, and a store without the act, are refused', async () => {
  const { admin } = createOnce({ store: memory() })
  const [fromMs, toMs] = [Date.now() - HOUR, Date.now()]
  await expect(admin.restored({ ...ACT, fromMs: toMs, toMs: fromMs })).rejects.toThrow(/must end after it begins/)
  await expect(admin.restored({ ...ACT, fromMs, toMs: toMs + HOUR })).rejects.toThrow(/in the future/)
  await expect(admin.restored({ ...ACT, fromMs, toMs })).rejects.toThrow(/needs PostgreSQL or MongoDB/)
})
