/** Who is woken by a new job. A `once` on its own pool stands for a process. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { type PostgresOptions, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { NotificationThrottle } from '../../../src/domain/job/worker/notification-throttle.ts'
import { IdlePoll } from '../../../src/domain/job/worker/poll-interval.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'

const database = await migratedDatabase()
const admin = new pg.Pool({ connectionString: database.url })
afterAll(() => admin.end().then(() => database.drop()))
const job = () => ({ scope: 'shop', key: randomUUID(), payload: null })

function open(name = `k${randomUUID()}`, max = 10, options: PostgresOptions = {}) {
  const id = randomUUID()
  const pool = new pg.Pool({ connectionString: database.url, max, application_name: id })
  const store = postgres(pool, options)
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close().then(() => (pool.ending ? undefined : pool.end())))
  const handler = vi.fn(() => {})
  const kind = once.define(name, { handler })
  const worker = once.worker({ kinds: [kind] })
  const listenConnections = async (channel = '') => {
    const text = `select from pg_stat_activity where application_name = $1 and state = 'idle' and query ~ $2`
    return (await admin.query(text, [id, `^listen .*${channel}`])).rowCount
  }
  const listen = async () => {
    await worker.start()
    await eventually(
      'it listens',
      async () => (await listenConnections('_jobs')) === 1 && worker.health().lastAnswerAgeMs !== null,
    )
  }
  const ran = () => eventually('the job runs', () => handler.mock.calls.length > 0)
  return { pool, store, once, kind, worker, listenConnections, listen, ran }
}

function withoutPolls(): void {
  const next = vi.spyOn(IdlePoll.prototype, 'next').mockReturnValue(3_600_000)
  onTestFinished(() => next.mockRestore())
}

type Process = ReturnType<typeof open>

/** The payloads of the notifications that `act` has caused when `close` returns. */
async function announced(web: Process, act: () => Promise<unknown>): Promise<unknown[]> {
  const client = await admin.connect()
  onTestFinished(() => client.release(true))
  const payloads: unknown[] = []
  client.on('notification', ({ payload }) => payloads.push(payload))
  await client.query('listen effectively_once_jobs; listen effectively_once_outbox')
  await act()
  await web.once.close()
  await web.pool.end()
  await client.query(`notify effectively_once_jobs, 'end'`)
  await eventually('all have arrived', () => payloads.includes('end'))
  return payloads.slice(0, -1)
}

const STARTS: Record<string, (web: Process) => Promise<unknown>> = {
  start: ({ kind }) => kind.start(job()),
  startMany: ({ kind }) => kind.startMany([job(), job()]),
  'start in guarded work': ({ once, kind }) => once.transaction(job(), () => kind.start(job())),
  'startIn in guarded work': ({ once, kind }) => once.transaction(job(), ({ tx }) => kind.startIn(tx, job())),
  'startIn in a step': ({ once, kind }) =>
    once.run(job(), (op) => op.transaction('start', ({ tx }) => kind.startIn(tx, job()))),
  'a schedule': ({ once, kind }) => once.schedule(kind.name, { everyMs: 1_000, kind, payload: null }).start(),
}

test.for(Object.entries(STARTS))('%s wakes a worker in another process', async ([, start]) => {
  withoutPolls()
  const other = open()
  await other.listen()
  await start(open(other.kind.name))
  await other.ran()
})

test('a job listener wakes its worker', async () => {
  withoutPolls()
  const { once } = open()
  const handler = vi.fn(() => {})
  await once.listen({ mail: { topics: ['paid'], job: once.define('mail', { handler }) } })
  await once.transaction(job(), async ({ outbox }) => void (await outbox.add({ topic: 'paid', payload: 1 })))
  await eventually('the job runs', () => handler.mock.calls.length > 0)
})

test("the job of the application's own transaction is announced once, at the latest by close", async () => {
  const web = open()
  const payloads = await announced(web, async () => {
    const client = await web.pool.connect()
    await client.query('begin')
    await web.kind.startIn(client, job())
    await client.query('commit')
    client.release()
  })
  expect(payloads).toEqual([web.kind.name])
})

test('a job is not announced if it is delayed, rolled back, or has a slot in its own process', async () => {
  const web = open()
  const payloads = await announced(web, async () => {
    await web.kind.start(job(), { delayMs: 600_000 })
    await web.kind.startMany([{ ...job(), delayMs: 600_000 }])
    const undone = web.once.transaction(job(), async ({ tx }) => {
      await web.kind.startIn(tx, job())
      throw new Error('no stock')
    })
    await expect(undone).rejects.toThrow('no stock')
    await web.listen()
    await web.kind.start(job())
  })
  expect(payloads).toEqual([])
})

test('a start causes no claim of a worker of other kinds', async () => {
  withoutPolls()
  const [web, other] = [open(), open()]
  await Promise.all([web.listen(), other.listen()])
  const claims = vi.spyOn(web.store.jobs, 'claimDue')
  await web.once.define(other.kind.name, { handler() {} }).start(job())
  await other.ran()
  expect(claims).not.toHaveBeenCalled()
})

test('of eight workers, the seven that keep losing answer few of 100 notifications', () => {
  const workers = Array.from({ length: 8 }, () => ({ throttle: new NotificationThrottle(), claims: 0 }))
  for (let nowMs = 0; nowMs < 10_000; nowMs += 100) {
    for (const worker of workers) if (worker.throttle.answers('pay', nowMs)) worker.claims += 1
    workers[0]?.throttle.won('pay')
  }
  expect(workers.map(({ claims }) => claims)).toEqual([100, 6, 6, 6, 6, 6, 6, 6])
  expect(workers[1]?.throttle.answers('mail', 10_000)).toBe(true)
})

test('the workers and relays of all stores on a pool share one connection, which does not hold up its end', async () => {
  const { pool, listen, listenConnections } = open()
  await listen()
  const relay = postgres(pool, { schema: 'tenant' }).outbox.notifier.listen(() => {})
  await eventually('the relay listens', async () => (await listenConnections('tenant_outbox')) === 1)
  expect(await listenConnections()).toBe(1)
  await pool.end()
  await relay.close()
})

test('a worker gives its listening connection to a query that finds no other', async () => {
  const { pool, listen } = open(undefined, 5, { transactionsMax: 4 })
  await listen()
  const clients = await Promise.all(Array.from({ length: 5 }, () => pool.connect()))
  for (const client of clients) client.release()
})

test.for([1, 4])('a worker on a pool of %i keeps no connection, and polls', async (max) => {
  const other = open(undefined, max)
  await other.worker.start()
  await open(other.kind.name, max).kind.start(job())
  await other.ran()
  expect(await other.listenConnections()).toBe(0)
})

test('jobs that come one by one take one claim each', async () => {
  withoutPolls()
  // On PostgreSQL the start of listening wakes the worker too, at a time that depends on the machine.
  const store = memory()
  const once = createOnce({ store })
  onTestFinished(() => once.close())
  const kind = once.define('mail', { handler() {} })
  let completed = 0
  const worker = once.worker({
    kinds: [kind],
    onEvent: ({ event }) => void (completed += Number(event === 'completed')),
  })
  await worker.start()
  const run = async (number: number) => {
    // The id of one key in 16 looks like that of a later run, and costs a second claim. Random keys would have any number of them.
    await kind.start({ ...job(), key: `mail-${number}` })
    await eventually('the job has ended', () => completed === number && worker.health().running === 0)
  }
  // The claims of the start may come before or after those of the first job.
  await run(1)
  const claims = vi.spyOn(store.jobs, 'claimDue')
  for (let number = 2; number <= 11; number++) await run(number)
  expect(claims.mock.calls.length).toBeLessThanOrEqual(11)
})

test('a run of `latest` that was started during the first one follows it without a poll', async () => {
  withoutPolls()
  const { store, once } = open()
  const claims = vi.spyOn(store.jobs, 'claimDue')
  const begun: number[] = []
  let mayEnd = false
  const kind = once.define(`k${randomUUID()}`, {
    key: (_run: number) => 'the-search-index',
    async handler(_op, run) {
      begun.push(run)
      await eventually('the run may end', () => mayEnd)
    },
  })
  await once.worker({ kinds: [kind] }).start()
  await kind.add(1, { whenExists: 'latest' })
  await eventually('the first run begins', () => begun.length === 1)
  claims.mockClear()
  await kind.add(2, { whenExists: 'latest' })
  await eventually('the worker has looked', () => claims.mock.settledResults[0]?.type === 'fulfilled')
  mayEnd = true
  await expect.poll(() => begun, { timeout: 20_000 }).toEqual([1, 2])
})

test.for([
  { max: 10, polls: 'leaves out' },
  { max: 4, polls: 'keeps' },
])('after a job of its own process, a worker with $max connections $polls its early polls', async ({ max }) => {
  withoutPolls()
  const { kind, worker, listen, ran } = open(undefined, max)
  // A small pool does not listen, so only those polls find the job of another process soon.
  const isListening = max === 10
  await (isListening ? listen() : worker.start())
  await worker.drain()
  const reset = vi.spyOn(IdlePoll.prototype, 'reset')
  onTestFinished(() => reset.mockRestore())
  const hasLeftOut = async () => {
    await kind.start(job())
    await ran()
    await worker.drain()
    return reset.mock.calls.some(([wasAnnounced]) => wasAnnounced === true)
  }
  if (isListening) await eventually('it leaves them out', hasLeftOut)
  else expect([await hasLeftOut(), await hasLeftOut(), await hasLeftOut()]).toEqual([false, false, false])
})
