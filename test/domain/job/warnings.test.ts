/** The warnings of workers, schedules, effects and runners. Each test makes its situation and reads the line. */
import pg from 'pg'
import { describe, expect, test, vi } from 'vitest'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { UnhandledJobs } from '../../../src/domain/job/worker/unhandled-jobs.ts'
import {
  createOnce,
  type EffectOptions,
  type LiveKindOptions,
  OnceError,
  providers,
  type Warning,
  type WorkerEvent,
} from '../../../src/index.ts'
import { Reporter } from '../../../src/shared/reporter.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { consoleLines } from '../../support/console-lines.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { withWatches } from '../../support/watches.ts'

const JOB = { scope: 'shop', key: 'SECRET-key', payload: { card: 'SECRET-card' } }
const NEVER_MS = 3_600_000
const never = () => new Promise<never>(() => {})
const fail = (): never => {
  throw new RangeError('SECRET-message')
}

function observed<Tx>(store: Store<Tx>) {
  const warnings: Warning[] = []
  const once = createOnce({ store, onEvent: (warning) => warnings.push(warning) })
  const codes = () => warnings.map(({ code }) => code)
  /** Waits for the warning, and then stops `part`. */
  async function line(code: string, part?: { stop(): Promise<void> }): Promise<string> {
    await eventually(code, () => codes().includes(code))
    await part?.stop()
    expect(JSON.stringify(warnings)).not.toContain('SECRET')
    return warnings.find((warning) => warning.code === code)?.message ?? ''
  }
  return { once, codes, line }
}

type Options = LiveKindOptions<MemoryTx, unknown, unknown>

/** Runs twenty jobs until `code` is reported, and expects that one warning with this code stands for all of them. */
async function warningOf(code: string, options: Options): Promise<string> {
  const { once, codes, line } = observed(memory())
  const kind = once.define('bill', options)
  for (let index = 0; index < 20; index++) await kind.start({ ...JOB, key: `${JOB.key}${index}` })
  const worker = once.worker({ kinds: [kind], stopTimeoutMs: 0 })
  await worker.start()
  const message = await line(code, worker)
  expect(codes().filter((one) => one === code)).toHaveLength(1)
  return message
}

function charging(change: Partial<EffectOptions<unknown, unknown>>): Options {
  return { handler: (op, request) => op.effect('charge', { request, delivery: 'at-most-once', call: fail, ...change }) }
}

const answering = (status: number, error: object) => charging({ call: () => Response.json({ error }, { status }) })

describe.concurrent('without a listener of the part', () => {
  withWatches()

  test.each<[string, string, Options, RegExp]>([
    ['a handler throws', 'job-failed', { handler: fail }, /Job "bill" .* RangeError at job\/warnings.test.ts/],
    [
      'an at-most-once call times out',
      'provider-failed',
      charging({ call: never, timeoutMs: 100 }),
      /\(timeoutMs\)\. Check the provider, .* do not repeat it by hand/,
    ],
    [
      'a call throws a retryable error of this package',
      'provider-failed',
      charging({ call: () => Promise.reject(new OnceError('TOO_BUSY', 'Slow')) }),
      /Slow\. \[TOO_BUSY\]\. It may have taken effect/,
    ],
    ['a result is lost', 'effect-unknown', charging({}), /--not-applied .* allows a second call/],
    ['a charge has no storable result', 'effect-unknown', charging({ call: () => 1n }), /^(?!.*not-applied).*--found/],
    ['an effect has a wrong option', 'job-failed', charging({ delivery: 'reconciled' }), /needs reconcile/],
    [
      'a job fails too often',
      'job-parked',
      { handler: fail, failuresMax: 1 },
      /RangeError.* redrive [\da-f-]{36} --actor/,
    ],
    [
      'a handler hangs',
      'job-slow',
      { warnAfterMs: 100, handler: (op) => op.memo('rate', never) },
      /step "rate".* warnAfterMs/,
    ],
    ['a provider hangs', 'provider-slow', charging({ call: never, warnAfterMs: 100 }), /"charge".* 30000 ms/],
    [
      'the API key is wrong',
      'provider-failed',
      answering(401, { type: 'invalid_request_error', message: 'Invalid API Key provided: SECRET' }),
      /HTTP 401 invalid_request_error, "Invalid API Key provided: \.\.\."\. Check the API key/,
    ],
    ['a call times out', 'provider-failed', charging({ call: never, timeoutMs: 1 }), /no answer within 1 ms/],
    ['a provider refuses', 'effect-refused', answering(400, { code: 'no_amount' }), /HTTP 400 no_amount/],
    ['a call has no known result', 'effect-unknown', charging({}), /resolve [\da-f-]{36} --effect charge --found JSON/],
    ['reconcile throws', 'reconcile-failed', charging({ delivery: 'reconciled', reconcile: fail }), /RangeError at/],
    [
      'reconcile returns nonsense',
      'effect-in-doubt',
      charging({ delivery: 'reconciled', reconcile: () => 1 as never }),
      /must return found/,
    ],
    ['classify throws', 'callback-failed', charging({ classify: fail }), /threw RangeError at/],
  ])('if %s, one warning %s names the cause', async (_situation, code, options, words) => {
    expect(await warningOf(code, options)).toMatch(words)
  })

  test('a time-out is not taken for a 503 of the provider, which its profile allows to repeat', async () => {
    const call = vi.fn(never)
    const provider = { ...providers.generic, rules: [{ kind: 'transient', status: 503 }] } as const
    const kind = observed(memory()).once.define('bill', charging({ call, timeoutMs: 1, provider }))
    const error = await kind.run(JOB).catch((thrown: unknown) => thrown)
    expect(call).toHaveBeenCalledOnce()
    expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  })

  test('a late answer that proves a second charge names the command account', async () => {
    const { once, line } = observed(memory())
    const { promise: late, resolve: answer } = Promise.withResolvers<string>()
    const call = vi.fn<() => unknown>(() => 'ch_2').mockReturnValueOnce(late)
    await once.define('bill', charging({ call, timeoutMs: 50, classify: () => 'transient' })).run(JOB)
    answer('ch_1')
    expect(await line('call-unaccounted')).toContain('account KEY')
  })

  test('a version without a handler names the option earlier', async () => {
    const { once, line } = observed(memory())
    await once.define('bill', { handler: fail }).start(JOB)
    const worker = once.worker({ kinds: [once.define('bill', { version: 2, handler: fail })], pollMs: 50 })
    await worker.start()
    expect(await line('job-unclaimed', worker)).toContain('earlier: { 1: handler }')
  })

  test('a hundred delayed jobs do not hide the running job of another worker', async () => {
    const store = memory()
    const { once } = observed(store)
    const reminder = once.define('reminder', { handler: fail })
    const report = once.define('report', { handler: never })
    await reminder.startMany(
      Array.from({ length: 100 }, (_, at) => ({ ...JOB, key: `reminder-${at}` })),
      { delayMs: NEVER_MS },
    )
    await report.startMany([JOB, { ...JOB, key: 'waits' }])
    await store.jobs.claimDue([{ kind: 'report', version: 1, leaseMs: NEVER_MS, claimsMax: 3 }], 1)
    const events: unknown[] = []
    const ours = [{ kind: 'reminder', version: 1, leaseMs: NEVER_MS, claimsMax: 3 }]
    const unhandled = new UnhandledJobs(store, ours, new Reporter({ quiet: true }), (event) => events.push(event))
    await eventually('the job is overdue', async () => Number((await store.jobs.overdue())[0]?.overdueMs) > 1_500)
    await unhandled.look()
    await unhandled.look()
    expect(events).toEqual([])
  })

  test.each([
    ['tick-failed', { payload: fail }, /RangeError at/],
    ['tick-failed', { payload: () => new Map() }, /plain JSON/],
  ])('a schedule reports %s', async (code, options, words) => {
    const { once, line } = observed(memory())
    const kind = once.define('bill', charging({}))
    const schedule = once.schedule('often', { everyMs: 1_000, kind, ...options })
    await schedule.start()
    expect(await line(code, schedule)).toMatch(words)
  })

  test('a runner reports a job that fails and a job without a key', async () => {
    const { once, line } = observed(memory())
    const process = processor(once, { scope: 'shop', key: ({ data }) => data as string }, fail)
    for (const data of ['SECRET', undefined]) {
      await expect(process({ data, queueName: 'bills', moveToDelayed: never })).rejects.toThrow()
    }
    expect(await line('job-failed')).toContain('queue "bills" failed: RangeError')
    expect(await line('job-poison')).toContain('IDEMPOTENCY_KEY_MISSING')
  })

  test('events and the rows of once.admin survive JSON.stringify and structuredClone, and fence stays a bigint', async () => {
    const { once } = observed(memory())
    const events: WorkerEvent[] = []
    const kind = once.define('bill', { handler: fail, failuresMax: 1 })
    const worker = once.worker({ kinds: [kind], onEvent: (event) => events.push(event) })
    await kind.start(JOB)
    await worker.start()
    await worker.drain()
    await worker.stop()
    const rows = [events[0], (await once.admin.unfinished())[0], (await once.admin.history(JOB))[0], worker.health()]
    expect(structuredClone(rows)).toMatchObject([{ fence: 1n }, { fence: 1n }, { fence: 1n }, {}])
    const error = { name: 'RangeError', message: 'SECRET-message' }
    expect(JSON.parse(JSON.stringify(rows))).toMatchObject([{ fence: '1', error }, { fence: '1' }, { fence: '1' }, {}])
  })
})

describe('the onEvent of a worker', () => {
  const printed = consoleLines()

  test.each<[string, object, (event: object) => unknown, RegExp[]]>([
    ['takes the place of the console', {}, () => {}, []],
    ['is reported once if it rejects', {}, async () => fail(), [/onEvent of once.worker threw RangeError/]],
    ['learns why a copy is not JSON', {}, (event: object) => JSON.stringify({ ...event }), [/Log \{ event \}/]],
    ['loses no warning if that of createOnce throws', { onEvent: fail }, () => {}, [/of createOnce/, /is parked/]],
    ['writes nothing with quiet', { onEvent: fail, quiet: true }, fail, []],
  ])('%s', async (_claim, options, onEvent, lines) => {
    const once = createOnce({ store: memory(), ...options })
    const kind = once.define('heard', { handler: fail, failuresMax: 1 })
    const worker = once.worker({ kinds: [kind], onEvent })
    for (const key of ['a', 'b']) await kind.start({ ...JOB, key })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect(printed).toEqual(lines.map((line) => expect.stringMatching(line)))
  })
})

test('an answer of a provider that the database refuses is reported', async ({ onTestFinished }) => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const { once, line } = observed(postgres(pool))
  const call = () =>
    pool.query('alter table effectively_once.step add constraint broken check (false) not valid').then(() => 'SECRET')
  await expect(once.run(JOB, (op) => op.effect('charge', { request: null, delivery: 'keyed', call }))).rejects.toThrow()
  expect(await line('answer-not-stored', once)).toMatch(/"broken".*Look the call up/)
})

test('a declined payment and a stop during a call are not reported', async () => {
  const { once, codes } = observed(memory())
  const call = vi.fn(never)
  const declined = once.define('declined', answering(402, { code: 'card_declined' }))
  const stopped = once.define('stopped', charging({ delivery: 'keyed', key: 'order-7', call, warnAfterMs: NEVER_MS }))
  const worker = once.worker({ kinds: [declined, stopped], stopTimeoutMs: 0 })
  await declined.start(JOB)
  await worker.start()
  await worker.drain()
  await stopped.start({ ...JOB, key: 'other' })
  await eventually('the call', () => call.mock.calls.length > 0)
  await worker.stop()
  expect(codes()).toEqual([])
})

test('a provider that answers again is reported as recovered', async () => {
  const { once, codes } = observed(memory())
  const flaky = charging({ call: (_request, { attempt }) => (attempt < 3 ? new Response('', { status: 429 }) : 1) })
  await once.define('bill', flaky).run(JOB)
  expect(codes()).toEqual(['provider-failed', 'recovered'])
})

test('tables that vanish during a job are reported by its owner, the worker and a schedule, and so is their return', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url }).on('error', () => {})
  const { once, line } = observed(postgres(pool))
  const kind = once.define('bill', {
    handler: () => pool.query('alter schema effectively_once rename to gone').then(fail),
  })
  const parts = [
    once.worker({ kinds: [kind], pollMs: 20 }),
    once.schedule('yearly', { cron: '0 0 1 1 *', kind, payload: null, pollMs: 20 }),
  ]
  try {
    for (const part of parts) await part.start()
    await kind.start(JOB)
    expect(await line('progress-not-stored')).toMatch(/give its lease back.* tables are missing/)
    expect(await line('jobs-unavailable')).toContain('Jobs wait for the database')
    expect(await line('schedules-unavailable')).toContain('Schedules wait for the database')
    await pool.query('alter schema gone rename to effectively_once')
    expect(await line('recovered')).toContain('available again')
  } finally {
    for (const part of parts) await part.stop()
    await pool.end()
    await database.drop()
  }
})
