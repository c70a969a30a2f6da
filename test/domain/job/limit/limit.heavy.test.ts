import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { createOnce, type LiveOp } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../../support/harnesses/pglite.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { advance, empty } from '../../../support/tables.ts'
import { ACT } from '../cancel/cancel.cases.ts'
import { limitCases } from './limit.cases.ts'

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

const onServer = async (store: unknown) => ({
  store,
  advance: (ms: number) => advance(pool, ms),
  close: () => empty(pool),
})

describe('postgres', () => {
  limitCases(() => onServer(postgres(pool)))

  test('while a deploy gives a kind perScope, each job runs once', async () => {
    const [now, old] = [createOnce({ store: postgres(pool) }), createOnce({ store: postgres(pool) })]
    const done: string[] = []
    const handler = ({ key }: { readonly key: string }) => void done.push(key)
    const kinds = [
      now.define('mail', { handler, limit: { perScope: 2 } }),
      old.define('mail', { handler, limit: { concurrency: 3 } }),
    ] as const
    for (const [at, kind] of kinds.entries())
      await kind.startMany(
        Array.from({ length: 100 }, (_, n) => ({ scope: `tenant-${n % 5}`, key: `mail-${at}-${n}`, payload: null })),
      )
    await Promise.all([now.worker({ kinds: [kinds[0]] }).start(), old.worker({ kinds: [kinds[1]] }).start()])
    await expect.poll(() => now.admin.unfinished({ states: ['processing'] }), { timeout: 60_000 }).toEqual([])
    await Promise.all([now.close(), old.close()])
    expect([done.length, new Set(done).size]).toEqual([200, 200])
  })

  test('while a deploy lets kinds share a limit, each job runs or compensates once', async () => {
    const [now, old] = [createOnce({ store: postgres(pool) }), createOnce({ store: postgres(pool), quiet: true })]
    const done: string[] = []
    const handler = async (op: Pick<LiveOp<unknown>, 'key' | 'onRejected' | 'memo'>) => {
      op.onRejected('refund', () => op.memo('refund', () => done.push(`refund ${op.key}`)))
      await op.memo('work', () => done.push(op.key))
    }
    const limit = { name: 'model', concurrency: 2, perSecond: 1_000, costPerMinute: 1e6, cost: () => 30 }
    const names = ['free', 'paying']
    const kinds = names.map((name) => now.define(name, { handler, limit, whenCancelled: 'compensate' }))
    const olds = names.map((name) => old.define(name, { handler, limit: { concurrency: 1 }, whenCancelled: 'end' }))
    const jobOf = (key: string) => ({ scope: 'shop', key, payload: null })
    await kinds[0]?.start(jobOf('cancelled'))
    await kinds[0]?.cancel(jobOf('cancelled'))
    const worker = old.worker({ kinds: olds })
    await worker.start()
    await worker.drain()
    expect(done).toEqual(['refund cancelled'])
    await now.work()
    for (const [at, kind] of [...kinds, ...olds].entries())
      await kind.startMany(Array.from({ length: 20 }, (_, n) => jobOf(`job-${at}-${n}`)))
    await expect.poll(() => now.admin.unfinished({ states: ['processing'] }), { timeout: 60_000 }).toEqual([])
    await Promise.all([now.close(), old.close()])
    expect([done.length, new Set(done).size]).toEqual([81, 81])
  })

  test('the command names a held scope below "Nothing needs attention"', async () => {
    const store = postgres(pool)
    const job = { scope: 'acme', key: 'mail-1', payload: null }
    await createOnce({ store })
      .define('mail', { handler() {} })
      .start(job, { delayMs: 600_000 })
    await store.jobs.controls.holdBack('mail', 600_000, { ...identify(job.scope, job.key), call: 'post: HTTP 429' })
    const lines: string[] = []
    const io = { out: (line: string) => void lines.push(line), err() {}, env: { DATABASE_URL: setup.url } }
    const code = await run(['list'], '0.0.0', { ...io, cwd: import.meta.dirname, signal: new AbortController().signal })
    await empty(pool)
    expect([code, lines[0]]).toEqual([0, 'Nothing needs attention.'])
    expect(lines[1]).toMatch(/Retry-After \(post: HTTP 429\) +mail +\["acme"\] +in \d/)
  })

  test('a job that was claimed over a second ago reads the pause before a call without an intent', async () => {
    const store = postgres(pool)
    await createOnce({ store }).admin.pause({ kind: 'mail' }, ACT)
    expect(await store.jobs.controls.isPaused('mail', performance.now() - 1_000)).toBe(true)
  })
})
describe('a guarded pool, serializable and encrypted', () =>
  limitCases(async () => {
    const own = new pg.Pool({ connectionString: setup.url, options: '-c default_transaction_isolation=serializable' })
    return { ...(await onServer(postgres(guardedPool(own)))), close: () => own.end().then(() => empty(pool)) }
  }, true))
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  const harness = pgliteHarness(inProcess)
  beforeAll(async () => await (await harness.open()).close(), 120_000)
  afterAll(() => inProcess.end())
  limitCases(() => harness.open())
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  const harness = mongoHarness(sharedMongo)
  limitCases(() => harness.open())
})
