/**
 * Run: the cost of a leased operation (also against DBOS), the time to replace a dead owner, and the cost of open
 * leases.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import type pg from 'pg'
import type { LiveOnce } from '../src/once/once-type.ts'
import { type BenchDatabase, bareTransaction, orderInsert, startDatabase } from './database.ts'
import { aboutDatabase } from './guard.ts'
import { median, paired, quartiles } from './paired.ts'
import { dbosPeer } from './peers.ts'
import { startProgram } from './program.ts'
import { type RatioGoal, type Result, ratioResult, type Say, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const SCOPE = ['acme', 'invoice.create']
const SLICE_MS = 320
const WARM_UP = 8_000
const LEASES = 10_000
/** How long open leases are watched, milliseconds: one whole round of renewals at the default lease. */
const WATCH_MS = 30_000
const TAKEOVER_LEASE_MS = 1_000
const MANY_JOBS = 100_000
const SINGLE_JOBS = 5_000

const operation = () => ({ scope: SCOPE, key: randomUUID(), payload: { amountCents: 4_200 } })
const nothing = (): null => null

export async function runSuite({ say, pairs = 15, only }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  const versions: Record<string, string> = {}
  try {
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    const results: Result[] = []
    const wanted = (name: string) => only === undefined || only === name
    const measure = async (
      name: string,
      candidate: () => Promise<unknown>,
      baseline: () => Promise<unknown>,
      callers: number,
      goal: RatioGoal,
    ) => {
      await database.settle()
      const { cpu } = database
      const figures = await paired({ candidate, baseline, callers, pairs, sliceMs: SLICE_MS, warmUp: WARM_UP / 4, cpu })
      results.push(ratioResult(name, figures, goal, say))
    }
    const empty = () => once.run(operation(), nothing)
    const oneStep = () => once.run(operation(), (op) => op.memo('step', () => 1))
    if (wanted('run-coalesced')) {
      await measure('run-coalesced', empty, () => bareTransaction(pool), 64, { limit: 1.25 })
    }
    if (wanted('run-single')) await measure('run-single', empty, () => twoStatements(pool), 1, { limit: 0.65 })
    if (wanted('run-step')) {
      const step = () => once.run(operation(), (op) => op.transaction('step', ({ tx }) => insert(tx)))
      await measure('run-step', step, () => bareTransaction(pool), 64, { cpuLimit: 3 })
    }
    if (wanted('run-vs-dbos')) {
      const dbos = await dbosPeer(database.url)
      versions['run-vs-dbos'] = dbos.version
      try {
        await measure('run-vs-dbos', oneStep, dbos.run, 64, { limit: 8.5 })
      } finally {
        await dbos.stop()
      }
    }
    if (wanted('run-start-many')) results.push(await startMany(database, once, Math.min(pairs, 5), say))
    if (wanted('run-takeover')) results.push(await takeover(database, once, Math.min(pairs, 7), say))
    if (wanted('run-renewals')) results.push(await renewals(database, once, say))
    return { ...aboutDatabase(database), versions: { ...aboutDatabase(database).versions, ...versions }, results }
  } finally {
    await database.stop()
  }
}

async function insert(tx: pg.PoolClient): Promise<null> {
  await tx.query(orderInsert('c-7'))
  return null
}

/** The form that is not grouped: a statement that claims and one that completes, each prepared. */
async function twoStatements(pool: pg.Pool): Promise<void> {
  const values = [randomUUID(), randomUUID(), Buffer.alloc(32), JSON.stringify(SCOPE)]
  await pool.query({
    name: 'claim',
    text:
      'insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, ' +
      "expires_at, fence, lease_until, claims, failures, kind_version) values ($1, $2, 'processing', 'canonical', $3, $4, 1, " +
      "'infinity', 1, clock_timestamp() + interval '30 seconds', 1, 0, 1) on conflict do nothing returning id",
    values,
  })
  await pool.query({
    name: 'complete',
    text:
      "update effectively_once.operation set state = 'succeeded', outcome = $3, lease_until = null, " +
      "expires_at = clock_timestamp() + interval '30 days' where id = $1 and token = $2 and fence = 1 " +
      "and state = 'processing' and lease_until > clock_timestamp() returning id",
    values: [values[0], values[1], 'null'],
  })
}

/** The rate of `startMany` over that of `start`, awaited for one job after the other. */
async function startMany(
  database: BenchDatabase,
  once: LiveOnce<pg.PoolClient>,
  pairs: number,
  say: Say,
): Promise<Result> {
  const kind = once.define('bench.many', { handler: nothing })
  const admin = database.pool({ max: 1 })
  function* jobs(count: number) {
    for (let made = 0; made < count; made++) yield operation()
  }
  const rateOf = async (count: number, store: () => Promise<unknown>) => {
    await database.settle()
    const startedMs = performance.now()
    await store()
    return (count * 1_000) / (performance.now() - startedMs)
  }
  const [many, single, ratios]: [number[], number[], number[]] = [[], [], []]
  for (let pair = 0; pair < pairs; pair++) {
    const together = await rateOf(MANY_JOBS, () => kind.startMany(jobs(MANY_JOBS)))
    const alone = await rateOf(SINGLE_JOBS, async () => {
      for (const job of jobs(SINGLE_JOBS)) await kind.start(job)
    })
    many.push(together)
    single.push(alone)
    ratios.push(together / alone)
    await admin.query('truncate effectively_once.operation cascade')
  }
  const [ratio, limit] = [median(ratios), 10]
  const rates = { value: median(many), baseline: median(single), unit: 'jobs/s', direction: 'higher' } as const
  return valueResult(
    { name: 'run-start-many', ...rates, ratio, quartiles: quartiles(ratios), pairs, limit, ok: ratio >= limit },
    say,
  )
}

interface Told {
  readonly kind: string
  readonly atMs: number
}

/** From the end of a killed owner's lease to the start of its work in another process. */
async function takeover(
  database: BenchDatabase,
  once: LiveOnce<pg.PoolClient>,
  rounds: number,
  say: Say,
): Promise<Result> {
  const kind = once.define('bench.takeover', { version: 1, leaseMs: TAKEOVER_LEASE_MS, handler: nothing })
  const probe = database.pool({ max: 1 })
  const waits: number[] = []
  for (let round = 0; round < rounds; round++) {
    // Jobs left by the previous round would be taken over as well.
    await probe.query("delete from effectively_once.operation where kind = 'bench.takeover'")
    const holder = await child('hold', database.url)
    await told(holder, 'ready')
    const key = randomUUID()
    const started = told(holder, 'started')
    await kind.start({ scope: SCOPE, key, payload: null })
    await started
    // It polls while the owner lives, and has nothing to do.
    const taker = await child('take', database.url)
    await told(taker, 'ready')
    const took = told(taker, 'started')
    holder.kill('SIGKILL')
    const { rows } = await probe.query(
      "select extract(epoch from max(lease_until)) * 1000 as ms from effectively_once.operation where kind = 'bench.takeover' and state = 'processing'",
    )
    waits.push((await took).atMs - Number(rows[0].ms))
    taker.kill('SIGKILL')
  }
  return valueResult(
    {
      name: 'run-takeover',
      value: Math.max(...waits),
      unit: 'ms',
      direction: 'lower',
      quartiles: quartiles(waits),
      pairs: rounds,
      limit: 1_000,
    },
    say,
  )
}

function child(role: string, url: string): Promise<ChildProcess> {
  return startProgram('run-child.ts', [role, url, String(TAKEOVER_LEASE_MS)])
}

async function told(from: ChildProcess, kind: string): Promise<Told> {
  const signal = AbortSignal.timeout(60_000)
  for (;;) {
    const [message] = (await event(from, 'message', { signal })) as [Told]
    if (message.kind === kind) return message
  }
}

/** CPU of this process and of the server while leases are held and nothing else happens, as a share of one core. */
async function renewals(database: BenchDatabase, once: LiveOnce<pg.PoolClient>, say: Say): Promise<Result> {
  const { promise: held, resolve: end } = Promise.withResolvers<null>()
  let started = 0
  const running = Array.from({ length: LEASES }, () =>
    once.run(operation(), async () => {
      started += 1
      return await held
    }),
  )
  while (started < LEASES) await new Promise((resolve) => setTimeout(resolve, 20))
  await database.settle()
  const shares: number[] = []
  const before = database.cpu.read()
  let last = before
  for (let part = 0; part < 3; part++) {
    await new Promise((resolve) => setTimeout(resolve, WATCH_MS / 3))
    const now = database.cpu.read()
    shares.push(((now.client - last.client) / (WATCH_MS / 3) / 1_000) * 100)
    last = now
  }
  const server = ((last.server - before.server) / WATCH_MS / 1_000) * 100
  end(null)
  await Promise.all(running)
  say(`  renewals: ${median(shares).toFixed(1)} % of a core here, ${server.toFixed(1)} % in the server`)
  return valueResult(
    {
      name: 'run-renewals',
      value: ((last.client - before.client) / WATCH_MS / 1_000) * 100,
      unit: '% of a core',
      direction: 'lower',
      quartiles: quartiles(shares),
      pairs: shares.length,
      limit: 5,
    },
    say,
  )
}
