/** A database with a table of charges, and a worker in another process that dies in the middle of one. */
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type EffectOptions, found, type LiveOnce, stillUnknown } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { programOf } from '../../support/processes/program.ts'

export interface Scene {
  readonly url: string
  readonly pool: pg.Pool
  readonly once: LiveOnce<pg.PoolClient>
  /** How often it was charged. */
  charges(ref: string): Promise<number>
  /** Starts a worker elsewhere, waits until it has charged, and kills it. */
  dieAfterCharge(env: { readonly RUNNER: string; readonly QUEUE: string; readonly REDIS_PORT?: string }): Promise<void>
  close(): Promise<void>
}

export interface Data {
  readonly order: string
  readonly amount?: number
}

const SCRIPT = await programOf('runner.ts')

export async function openScene(): Promise<Scene> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, pipeline: true, max: 30 })
  const once = createOnce({ store: postgres(pool) })
  await pool.query('create table charges (id int generated always as identity, ref text not null, step text)')
  const children: ChildProcess[] = []
  return {
    url: database.url,
    pool,
    once,
    async charges(ref) {
      const { rows } = await pool.query('select count(*)::int as n from charges where ref = $1', [ref])
      return rows[0].n
    },
    async dieAfterCharge(env) {
      const child = spawn(process.execPath, [SCRIPT], {
        env: { ...process.env, DATABASE_URL: database.url, ...env },
        stdio: ['pipe', 'pipe', 'inherit'],
      })
      children.push(child)
      const died = new Promise<void>((resolve) => child.once('exit', () => resolve()))
      await new Promise<void>((resolve, reject) => {
        createInterface({ input: child.stdout }).on('line', (line) => {
          if (line === 'charged') resolve()
        })
        void died.then(() => reject(new Error('the worker ended before it had charged')))
      })
      child.kill('SIGKILL')
      await died
    },
    async close() {
      for (const child of children) child.kill('SIGKILL')
      await pool.end()
      await database.drop()
    },
  }
}

/** A point that two sides of a test meet at. */
export function latch(): { readonly opened: Promise<void>; open(): void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { opened, open: () => open() }
}

/** An effect whose answer was lost, and which its provider can confirm only after it has been asked `asks` times. */
export function lostCharge(
  asks: number,
): EffectOptions<null, string> & { readonly seen: { calls: number; asked: number } } {
  const seen = { calls: 0, asked: 0 }
  return {
    seen,
    request: null,
    delivery: 'reconciled',
    settleAfterMs: 0,
    patienceMs: 0,
    call() {
      seen.calls += 1
      throw new Error('socket hang up')
    },
    reconcile() {
      seen.asked += 1
      return seen.asked < asks ? stillUnknown() : found('ch_1')
    },
  }
}
