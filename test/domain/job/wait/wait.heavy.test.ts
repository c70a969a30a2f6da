import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../../src/adapters/stores/mongodb/job/documents.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { createOnce, isOnceError, rejected, type TransactionOptions } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { Gate, Shop } from '../cancel/cancel.cases.ts'
import { idOf, inOrder, listed } from '../ending/left.cases.ts'
import { storeCases } from './store.cases.ts'
import { awaitPayment, DAY_MS, event, PAID, PAYMENT, waiting } from './wait.cases.ts'

let setup: JobSetup
let pool: pg.Pool

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url, max: 10 })
})
afterAll(async () => {
  await pool.end()
  await setup.close()
})

const shopOn = (store: unknown) => new Shop(store as Store<unknown>)
const open = () => shopOn(postgres(pool))

function serverCases(openShop: () => Shop, options?: TransactionOptions): void {
  test('sender and handler agree on whether the signal or the time-out has won', async () => {
    for (let round = 0; round < 5; round++) {
      const [shop, gate] = [openShop(), new Gate()]
      const kind = await waiting(
        shop,
        inOrder((op) => op.fence > 1n && gate.pass(), awaitPayment),
      )
      await passTime(shop.once, 3 * DAY_MS)
      const running = kind.run(shop.job)
      await gate.reached
      const sent = await shop.once.transaction(
        event(),
        async ({ now }) => {
          // The sender's snapshot is older than the time-out.
          await now()
          gate.open()
          if (round === 0) await running
          return await kind.signal(shop.name, PAID, PAYMENT)
        },
        options,
      )
      expect(sent).toMatchObject({ value: (await running).state === 'succeeded' ? 'delivered' : 'timedOut' })
    }
  })

  test('waiting jobs do not use up the bound of a look at standstills', async () => {
    const shop = openShop()
    const kind = shop.define((op) => op.sleep('nap', 1_800_000))
    const [sleeper, stuck] = [event(), event()]
    await expect(kind.run(sleeper)).rejects.toSatisfy(isOnceError)
    const gate = new Gate()
    const hang = { request: null, delivery: 'keyed', call: () => 1 } as const
    const hanging = shop
      .define(
        inOrder(
          (op) => op.effect('charge', hang),
          () => gate.pass(),
        ),
        { leaseMs: 3_600_000 },
      )
      .run(stuck)
    await gate.reached
    const seen = await shop.once.admin.standstills({ rowsMax: 1, stillMs: 0, limit: 100 }).finally(gate.open)
    await hanging
    expect(seen.standstills).toContainEqual(expect.objectContaining({ name: kind.name, state: 'hangs-after-call' }))
  })
}

describe('postgres', () => {
  storeCases(open)
  serverCases(open, { isolation: 'serializable' })
})
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  storeCases(() => shopOn(postgres(inProcess)))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const onMongo = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await onMongo().once.migrate()
  })
  afterAll(() => database.close())
  storeCases(onMongo)
  serverCases(onMongo)

  test('migrate lists the signal of a job that release 0.3.0 has ended', async () => {
    const shop = onMongo()
    await (await waiting(shop)).signal(shop.name, 'unread', null)
    const ended = { state: 'succeeded', outcomeVersion: 1, outcome: 'null' }
    await database.db.collection<{ _id: string }>(JOBS.name).updateOne({ _id: idOf(shop) }, { $set: ended })
    expect(await listed(shop)).toEqual([])
    await shop.once.migrate()
    expect(await listed(shop)).toEqual(['unread#signal signal'])
  })
})

test('serializable senders for different jobs do not roll each other back', async () => {
  // The senders' wait for their turn must not run out on a slow machine.
  await pool.query("alter function effectively_once.job_signal_turn set lock_timeout to '1min'")
  const shop = open()
  const kind = shop.define(awaitPayment)
  const jobs = Array.from({ length: 50 }, () => event())
  await kind.startMany(jobs)
  const signal = vi.fn((job: (typeof jobs)[number]) => kind.signal(job, PAID, PAYMENT))
  await Promise.all(jobs.map((job) => shop.once.transaction(event(), () => signal(job), { isolation: 'serializable' })))
  expect(signal).toHaveBeenCalledTimes(jobs.length)
})

test('a parent gets the outcomes of 5,000 children, and a cancelled one undoes those of several portions', async () => {
  const shop = open()
  const part = shop.once.define(`part-${shop.name.key}`, {
    key: (n: number) => n,
    handleBatch: ({ jobs }) => jobs.map(({ payload }) => ({ id: `ch_${payload}`.padEnd(60, '-') })),
  })
  const undone = new Set<number>()
  const parent = shop.once.define(`parent-${shop.name.key}`, {
    key: (from: number) => from,
    async handler(op, from) {
      const numbers = Array.from({ length: from === 0 ? 5_000 : 1_100 }, (_, n) => from + n)
      const parts = await op.startChildren('parts', part, numbers, { undo: (_context, _value, n) => undone.add(n) })
      const done = await op.waitUntil('done', () => part.outcomes(parts), { timeoutMs: DAY_MS, everyMs: 100 })
      return from === 0 && !done.timedOut ? new Set(done.value.map(({ value }) => value?.id)).size : rejected('NO')
    },
  })
  for (const from of [0, 5_000]) await parent.add(from)
  const working = await shop.once.work()
  const outcomes = await vi.waitUntil(() => parent.outcomes([0, 5_000]), { timeout: 240_000 })
  await working.stop()
  expect([outcomes, undone.size]).toMatchObject([[{ value: 5_000 }, { rejection: 'NO' }], 1_100])
}, 300_000)

test('a signal notifies the workers of other processes', async ({ onTestFinished }) => {
  const shop = open()
  const kind = await waiting(shop)
  const other = new pg.Pool({ connectionString: setup.url })
  const heard: string[] = []
  const notifications = postgres(other).outbox.notifier.listenJobs?.((name) => heard.push(name))
  onTestFinished(() => notifications?.close().then(() => other.end()))
  // The connection begins to listen in the background.
  await vi.waitFor(
    async () => {
      await shop.once.transaction(event(), () => kind.signal(shop.name, event().key, null))
      expect(heard).toContain(kind.name)
    },
    { timeout: 30_000 },
  )
})

test('a signal that its transaction cannot take yet is stored before the commit', async () => {
  const shop = open()
  const kind = await waiting(shop)
  const sent = await shop.once.transaction(event(), async ({ tx }) => {
    const client = tx as pg.PoolClient
    await client.query('savepoint own')
    await client.query('select 1 / 0').catch(() => {})
    const answer = await kind.signal(shop.name, PAID, PAYMENT)
    await client.query('rollback to own')
    return answer
  })
  expect([sent, await kind.run(shop.job)]).toMatchObject([{ value: 'delivered' }, { value: 'pi_1' }])
})

test('a sender that then writes a row of a running step commits once, and so does the step', async () => {
  const [once, gate, job] = [createOnce({ store: postgres(pool), quiet: true }), new Gate(), event()]
  await pool.query("insert into bookings (ref, charge) values ('lock', '')")
  const write = (tx: pg.PoolClient) => tx.query("update bookings set charge = charge || 'x' where ref = 'lock'")
  const kind = once.define('locks', {
    handler: (op) => op.transaction('hold', ({ tx }) => write(tx).then(() => gate.pass())).then(() => awaitPayment(op)),
  })
  const running = kind
    .run(job)
    .catch((error: unknown) => expect(error).toMatchObject({ code: 'OPERATION_IN_PROGRESS' }))
  await gate.reached
  await once.transaction(event(), async ({ tx }) => {
    await kind.signal(job, PAID, PAYMENT)
    gate.open()
    await write(tx)
  })
  await running
  expect([await kind.run(job), await setup.booked('lock')]).toMatchObject([{ value: 'pi_1' }, [{ charge: 'xx' }]])
})

test('the command lists a wait, and sends its signal', async () => {
  const shop = open()
  const kind = await waiting(shop)
  const print = (line: string) => shop.apply(line)
  const { signal } = new AbortController()
  const io = { out: print, err: print, env: { DATABASE_URL: setup.url }, cwd: import.meta.dirname, signal }
  await run(['jobs', '--kind', kind.name], '0.0.0', io)
  expect(shop.done.join()).toContain('waits for the signal "paid"')
  const words = ['signal', idOf(shop), 'paid', '--value', '{"id":"pi_1"}', '--actor', 'ann', '--reason', 'lost']
  expect([await run(words, '0.0.0', io), await run(words, '0.0.0', io)]).toEqual([0, 1])
  expect(await kind.run(shop.job)).toMatchObject({ value: 'pi_1' })
})
