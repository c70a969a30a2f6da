/**
 * Readme: the program on the README's first screen against a table of keys and a queue (./readme-child.ts). No worker runs.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { once as event } from 'node:events'
import http from 'node:http'
import { Logger, runMigrations } from 'graphile-worker'
import type pg from 'pg'
import type { BenchDatabase } from '../database.ts'
import { paired } from '../paired.ts'
import { startProgram } from '../program.ts'
import { type Result, ratioResult } from '../report.ts'
import { assertOneOrderEach, Caller, meterOf } from './callers.ts'
import { KEYS_TABLE } from './guards.ts'
import type { CompareOptions } from './options.ts'

export const README_RESULTS: readonly { name: string; route: string; cpuLimit: number }[] = [
  { name: 'readme-vs-table', route: 'route', cpuLimit: 1.25 },
  { name: 'readme-job-vs-table-and-graphile', route: 'route-job', cpuLimit: 0.9 },
]
const CALLERS = 32
const FIRST_ORDERS = 1_000
const SLICE_MS = 500
const READY_MS = 60_000

/** @param database - Without orders and jobs. */
export async function compareReadme(database: BenchDatabase, options: CompareOptions): Promise<Result[]> {
  const admin = database.pool({ max: 2 })
  // Graphile Worker warns about a pool without these listeners.
  admin.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
  await admin.query(KEYS_TABLE)
  await runMigrations({ pgPool: admin, logger: new Logger(() => () => {}) })
  const agent = new http.Agent({ keepAlive: true, maxSockets: CALLERS })
  const children: ChildProcess[] = []
  const serve = async (side: string) => {
    const child = await startProgram('compare/readme-child.ts', [side], { DATABASE_URL: database.url })
    children.push(child)
    return Number((await event(child, 'message', { signal: AbortSignal.timeout(READY_MS) }))[0])
  }
  try {
    const [ours, theirs] = [await serve('ours'), await serve('table')]
    const results: Result[] = []
    for (const { name, route, cpuLimit } of README_RESULTS.filter((one) => options.wanted(one.name))) {
      await admin.query('truncate orders')
      const [own, other] = [new Caller(agent, ours, route), new Caller(agent, theirs, route)]
      // With the statistics of an empty table, each `add_job` would read all of Graphile Worker's jobs.
      for (let order = 0; order < FIRST_ORDERS; order++) await Promise.all([own.run(), other.run()])
      await admin.query('analyze')
      await database.settle()
      const slices = { callers: CALLERS, pairs: options.pairs, sliceMs: SLICE_MS, warmUp: options.items }
      const figures = await paired({
        candidate: own.run,
        baseline: other.run,
        cpu: meterOf(database, children),
        ...slices,
      })
      await own.assertReplay()
      await other.assertReplay()
      await assertOneOrderEach(admin, name, [...own.responses, ...other.responses])
      if (route === 'route-job') await assertOneJobEach(admin, own, other)
      results.push(ratioResult(name, figures, { cpuLimit }, options.say))
    }
    return results
  } finally {
    agent.destroy()
    for (const child of children) child.kill('SIGKILL')
  }
}

async function assertOneJobEach(pool: pg.Pool, own: Caller, other: Caller): Promise<void> {
  const { rows } = await pool.query(`select (select count(kind)::int from effectively_once.operation) as ours,
    (select count(*)::int from graphile_worker.jobs) as theirs`)
  if (rows[0].ours !== own.responses.length || rows[0].theirs !== other.responses.length)
    throw new Error('a side has not stored one job for each order')
}
