/** `restored` on each store that has it, and what only one of them does. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { HEARTBEATS } from '../../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { LANES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { PROGRESS } from '../../../src/adapters/stores/mongodb/progress/documents.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type JobMessage } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { ACT, application } from '../../adapters/stores/postgres/moves.ts'
import { eventIdTests } from '../../domain/job/step/event-ids.cases.ts'
import { eventually } from '../../support/eventually.ts'
import { advance, freshDatabase, reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { readsKey } from '../../support/reads-key.ts'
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

  const BEFORE = `update effectively_once.migration set applied_at = now() - interval '1 day'`
  const started = (minutes: number) => `update effectively_once.operation
    set created_at = now() - interval '${minutes} minutes', due_at = now() - interval '${minutes} minutes'`
  const NEXT_SERVER = `select effectively_once.server_see(); update effectively_once.server_start set seen_at = now() - interval '90 minutes'`
  const OLD_PROCESS = `insert into effectively_once.process values (now() - interval '121 minutes', gen_random_uuid(), '{"version":"0.6.0"}')`

  test.for<[string, string, object, string]>([
    ['repeats for values of the job and its calls', BEFORE, {}, 'succeeded'],
    ['repeats for a job from before the next server', `${BEFORE}; ${started(110)}; ${NEXT_SERVER}`, {}, 'succeeded'],
    ['waits for a job that the next server has started', `${BEFORE}; ${started(80)}; ${NEXT_SERVER}`, {}, 'unknown'],
    ['waits for a value that may be new', BEFORE, { payload: { at: 1_799_000_000 } }, 'unknown'],
    ['waits for an ordering key that may be new', BEFORE, { orderingKey: 'invoice-8' }, 'unknown'],
    ['waits for an id of the application', BEFORE, { id: crypto.randomUUID() }, 'unknown'],
    ['waits if the upgrade came after the window began', 'select', {}, 'unknown'],
    ['waits if an earlier release was running', `${BEFORE}; ${OLD_PROCESS}`, {}, 'unknown'],
  ])('the keyed call for the event of a repeated step %s', async ([, past, changed, state]) => {
    const { root, pool } = await application()
    const once = createOnce({ store: postgres(pool), quiet: true })
    onTestFinished(() => once.close())
    const call = {
      request: null,
      delivery: 'keyed',
      provider: 'stripeV1',
      call: readsKey(() => ({ id: 'ch_1' })),
    } as const
    const mail = once.define('mail', { handler: (op, _message: JobMessage<unknown>) => op.effect('send', call) })
    const pay = once.define('pay', {
      key: (order: { id: string; cents: number }) => order.id,
      async handler(op, order) {
        const payload = { order, charge: (await op.effect('charge', call)).id }
        await op.transaction('book', ({ outbox }) =>
          outbox.add({ topic: 'paid', orderingKey: order.id, payload, ...changed }),
        )
      },
    })
    await pay.add({ id: 'order-7', cents: 500 })
    await root.query(`${started(180)}; ${past}`)
    expect(await once.admin.restored({ ...lost(), confirm: true })).toMatchObject({ answer: 'restored' })
    await once.listen({ mail: { topics: ['paid'], job: mail } })
    await once.work()
    const ended = `select state from effectively_once.operation where kind = 'mail' and state <> 'processing'`
    await eventually('the job has ended', async () => (await root.query(ended)).rows.length > 0)
    expect((await root.query(ended)).rows).toEqual([{ state }])
  })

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
    await once.admin.restored({ ...lost(), skipSequences: 0, confirm: true })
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
  eventIdTests(async () => (await onMongo()).store)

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
