import { once as event } from 'node:events'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { workHandler } from '../../../../src/adapters/runners/pg-boss/index.ts'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import type { LiveOp, SchedulerEvent } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { boundedCallCases, model } from '../../effect/bounded-calls.cases.ts'
import { answer } from '../../effect/failure-setup.ts'
import { providerFailureCases } from '../../effect/provider-failures.cases.ts'
import { callCases } from './calls.cases.ts'
import { ACT, CANCELLED, cancelCases, down, ENDS_EARLY, Gate, REFUNDED, Shop } from './cancel.cases.ts'
import { earlyBulkCases, earlyCases } from './early.cases.ts'

const POLL = { timeout: 30_000, interval: 10 }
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

const onServer = () => postgres(pool) as Store<unknown>
const idOf = ({ name }: Shop) => identify(name.scope, name.key).id

/** `open` returns a new store each time, so the two shops share only the database, as two processes do. */
function acrossProcesses(open: () => Shop): void {
  test("a cancel in another process aborts the signal at the owner's next renewal, and that process refunds", async () => {
    const [shop, other] = [open(), open()]
    const gate = new Gate()
    let reason: unknown
    const hang = async ({ signal }: LiveOp<unknown>) => {
      signal.addEventListener('abort', () => (reason = signal.reason))
      await gate.pass()
    }
    const kind = shop.define(shop.order(hang), { leaseMs: 9_000 })
    const there = other.once.define<null, unknown>(kind.name, { handler: shop.order() })
    const running = kind.run(shop.job).catch((error: unknown) => error)
    await gate.reached
    expect(await there.cancel(shop.name)).toBe('cancelling')
    expect([await running, reason]).toMatchObject([{ code: 'LEASE_LOST' }, { code: 'LEASE_LOST' }])
    gate.open()
    await other.work(there)
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, REFUNDED])
  })

  test("a schedule cancels the job of a kind with whenReplaced: 'cancel' that runs in another process", async () => {
    const [shop, other] = [open(), open()]
    const gate = new Gate()
    const handler = shop.order(() => gate.pass())
    const kind = shop.define(handler)
    const there = other.once.define(kind.name, { handler, whenReplaced: 'cancel' })
    const events: SchedulerEvent[] = []
    const keys = () =>
      events.flatMap((one) =>
        one.event === 'ticked' ? one.ticks.map(({ at }) => `${kind.name}@${at.toISOString()}`) : [],
      )
    async function tick(): Promise<void> {
      const options = { everyMs: 1_000, pollMs: 100, overlap: 'replace', kind: there, payload: null } as const
      const schedule = other.once.schedule(kind.name, { ...options, onEvent: (one) => events.push(one) })
      onTestFinished(() => schedule.stop())
      const before = keys().length
      await schedule.start()
      await expect.poll(() => keys().length, POLL).toBeGreaterThan(before)
      await schedule.stop()
    }
    await tick()
    const job = { scope: 'schedule', key: String(keys().at(-1)), payload: null }
    const running = kind.run(job).catch((error: unknown) => error)
    await gate.reached
    await tick()
    gate.open()
    expect(await running).toMatchObject({ code: 'LEASE_LOST' })
    expect([await kind.run(job), shop.done]).toMatchObject([CANCELLED, expect.arrayContaining([...REFUNDED])])
    expect(
      (await shop.once.admin.show({ scope: job.scope, key: job.key }))?.steps.map(({ name }) => name),
    ).not.toContain('ship')
  })
}

describe('postgres', () => {
  cancelCases(() => new Shop(onServer()))
  callCases(() => new Shop(onServer()))
  earlyCases(() => new Shop(onServer()))
  earlyBulkCases(() => new Shop(onServer()))
  providerFailureCases(() => new Shop(onServer()))
  describe('a call', () => boundedCallCases(() => new Shop(onServer())))
  acrossProcesses(() => new Shop(onServer()))

  test('a worker hears the cancel of another process long before its next renewal', async () => {
    const [shop, other] = [new Shop(onServer()), new Shop(onServer())]
    const gate = new Gate()
    const handler = shop.order((op) =>
      op.fence === 1n ? Promise.race([gate.pass(), event(op.signal, 'abort')]) : null,
    )
    const kind = shop.define(handler, { leaseMs: 3_600_000 })
    const there = other.once.define<null, unknown>(kind.name, { handler })
    onTestFinished(() => shop.once.close({ timeoutMs: 0 }))
    await kind.start(shop.job)
    await shop.once.work()
    await gate.reached
    // The worker may not listen yet, and a repeated cancel is announced again.
    await expect.poll(() => there.cancel(shop.name), POLL).toBe('cancelled')
    expect(shop.done).toEqual(REFUNDED)
  })
})
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  cancelCases(() => new Shop(postgres(inProcess) as Store<unknown>))
  callCases(() => new Shop(postgres(inProcess) as Store<unknown>))
  providerFailureCases(() => new Shop(postgres(inProcess) as Store<unknown>))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => new Shop(mongodb(database.db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>)
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  cancelCases(open)
  callCases(open)
  earlyCases(open)
  earlyBulkCases(open)
  providerFailureCases(open)
  describe('a call', () => boundedCallCases(open))
  acrossProcesses(open)
})

test('the replay of a handler that waits for its signal is aborted, and its compensation is not', async () => {
  const shop = new Shop(memory())
  const order = shop.order((op) => (op.fence === 1n ? down() : event(op.signal, 'abort')))
  const kind = shop.define((op) => {
    op.onRejected('look', () => shop.apply(`aborted: ${op.signal.aborted}`))
    return order(op)
  }, ENDS_EARLY)
  await kind.run(shop.job).catch(() => {})
  await kind.cancel(shop.name)
  expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, [...REFUNDED, 'aborted: false']])
})

test.each(['once.run', 'a route', 'a runner'])(
  'a handler of %s that ignores its signal is left behind, and its compensation gets a live signal',
  async (caller) => {
    const shop = new Shop(memory())
    const gate = new Gate()
    const handler = (op: LiveOp<unknown>, context: Pick<LiveOp<unknown>, 'signal'> = op) => {
      op.onRejected('look', () => shop.apply(`aborted: ${context.signal.aborted}`))
      return shop.order(() => (op.fence === 1n ? down() : gate.pass()))(op)
    }
    const options = { scope: () => 'shop', mode: 'run' } as const
    const route = idempotency(
      shop.once,
      { ...options, operation: 'POST /pay', onError() {} },
      async (_request, context) => Response.json(await handler(context.op, context)),
    )
    const boss = { async complete() {}, async cancel() {}, getDb: () => ({ async executeSql() {} }) }
    const runner = workHandler(shop.once, boss, { ...options, key: () => shop.name.key }, (op) => handler(op))
    const headers = { 'idempotency-key': shop.name.key }
    const deliver = (): Promise<unknown> => {
      if (caller === 'once.run') return shop.once.run(shop.job, handler)
      if (caller === 'a runner') return runner([{ id: 'a', name: 'a', data: null, expireInSeconds: 600 }])
      return route(new Request('http://127.0.0.1/pay', { method: 'POST', headers }))
    }
    await deliver().catch(() => {})
    const [{ id } = { id: '' }] = await shop.once.admin.unfinished({ states: ['processing'] })
    expect(await shop.once.admin.cancel({ id }, ACT)).toBe('needsRetry')
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    const replay = deliver()
    await gate.reached
    vi.advanceTimersByTime(10_000)
    await replay
    expect(shop.done).toEqual([...REFUNDED, 'aborted: false'])
    expect((await shop.once.admin.show({ id }))?.state).toBe('rejected')
  },
)

test.each(['read committed', 'repeatable read'] as const)(
  'a first step that commits during the cancel is compensated, at %s',
  async (isolation) => {
    const shop = new Shop(onServer())
    const gate = new Gate()
    const kind = shop.define(async (op) => {
      await gate.pass()
      await op.transaction('seat', () => null)
      op.onRejected('free', () => op.transaction('free', () => shop.apply('free')))
    })
    const running = kind.run(shop.job).catch(() => {})
    await gate.reached
    // Stands for the last round trip of the step: it has passed the fence, and has not committed.
    const step = await setup.admin.connect()
    onTestFinished(() => step.release(true))
    await step.query('begin')
    await step.query('select from effectively_once.operation where id = $1 for share', [idOf(shop)])
    await step.query(
      `insert into effectively_once.step (operation_id, name, position, type, state, result_version, fence)
       values ($1, 'seat', 0, 'transaction', 'done', 1, 1)`,
      [idOf(shop)],
    )
    const request = { scope: 'requests', key: shop.name.key, payload: null }
    const cancel = () => shop.once.transaction(request, () => kind.cancel(shop.name), { isolation })
    // On a slow machine the wait for the lock runs out.
    const cancelling = cancel().catch(() => {})
    let hasEnded = false
    void cancelling.then(() => (hasEnded = true))
    const waits = "select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
    await expect.poll(async () => hasEnded || (await setup.admin.query(waits)).rowCount !== 0, POLL).toBe(true)
    await step.query('commit')
    expect(((await cancelling) ?? (await cancel())).value).toBe('cancelling')
    gate.open()
    await running
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['free']])
  },
)

test('a cancel at any moment of many jobs leaves no charge without its shipment or its refund', async () => {
  const { once } = new Shop(onServer())
  const applied = new Map<string, string>()
  const kind = once.define('race', {
    async handler(op) {
      const effect = (name: string) =>
        op.effect(name, {
          request: null,
          delivery: 'keyed',
          call: (_request, { idempotencyKey }) => void applied.set(idempotencyKey, `${op.key} ${name}`),
        })
      await effect('charge')
      op.onRejected('refund', () => effect('refund'))
      await op.transaction('book', () => null)
    },
  })
  const workers = [once.worker({ kinds: [kind] }), once.worker({ kinds: [kind] })]
  onTestFinished(async () => void (await Promise.all(workers.map((worker) => worker.stop()))))
  await Promise.all(workers.map((worker) => worker.start()))
  for (let n = 0; n < 48; n++) {
    const job = { scope: 'race', key: `race-${n}`, payload: null }
    await kind.start(job)
    for (let roundTrips = 0; roundTrips < n % 16; roundTrips++) await pool.query('select')
    const answer = await kind.cancel(job)
    const { state } = await kind.run(job, { whenInProgress: 'wait', waitMs: 60_000 })
    const calls = [...applied.values()].filter((call) => call.startsWith(`${job.key} `))
    const isRefunded = answer === 'cancelling'
    expect([state, calls.map((call) => call.split(' ')[1])]).toEqual([
      isRefunded || answer === 'cancelled' ? 'rejected' : 'succeeded',
      answer === 'cancelled' ? [] : ['charge', ...(isRefunded ? ['refund'] : [])],
    ])
  }
})

async function cli(...words: string[]): Promise<string> {
  const lines: string[] = []
  const print = (line: string) => lines.push(line)
  const { signal } = new AbortController()
  const io = { out: print, err: print, env: { DATABASE_URL: setup.url }, cwd: import.meta.dirname, signal }
  return `${await run(words, '0.0.0', io)} ${lines.join('\n')}`
}

test('list and show do not blame the provider for a given-up call', async () => {
  const shop = new Shop(onServer())
  await shop.once.run(shop.job, (op) => model(op, () => answer(529), { attemptsMax: 1 })).catch(() => {})
  const shown = await cli('show', idOf(shop))
  expect(shown).toMatch(/gave up the call "model".*given-up.*was given up, and may have taken effect.*been billed/s)
  expect(shown).not.toMatch(/refus/i)
  expect(await cli('list', '--state', 'parked')).toMatch(/gave up the call "model".*been billed/s)
})

test('the command previews, cancels with an entry in the audit, and list and show explain the state', async () => {
  const shop = new Shop(onServer())
  const id = idOf(shop)
  const cancel = (...flags: string[]) => cli('cancel', id, '--actor', ACT.actor, '--reason', ACT.reason, ...flags)
  expect(await cancel()).toMatch(/^1 .*notFound: There is no operation/)
  await shop.once.run(shop.job, shop.order(down)).catch(() => {})
  expect(await cancel('--dry-run')).toMatch(/^0 needsRetry\nNothing was changed/)
  // The place of the error is cancel/cancel.cases.ts.
  expect(await cli('show', id)).not.toMatch(/cancel(?![/.]c)/)
  expect(await cancel()).toMatch(/^0 needsRetry\n.*That retry compensates.*finish .*cannot be undone/s)
  expect(await cli('show', id)).toMatch(/needs-caller, cancelled.*was cancelled. By ada.*takes no new step/s)
  expect(await cli('list')).toMatch(/, cancelled.*takes no new step/s)
})
