/**
 * Shop: a database of its own, on which the suite starts jobs and processes of ./child.ts work.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import type { Job, LiveKind } from '../../src/index.ts'
import type { BenchDatabase } from '../database.ts'
import { quartiles } from '../paired.ts'
import { answerOf, startProgram } from '../program.ts'
import type { Result } from '../report.ts'
import { core, stores } from '../subject.ts'
import type { SuiteOptions } from '../suite.ts'

export interface Shop {
  readonly pool: pg.Pool
  kind(name: string): LiveKind<pg.PoolClient, unknown, unknown>
  worker(env?: Record<string, string>): Promise<ChildProcess>
  close(): Promise<void>
}

export type Measure = (open: () => Promise<Shop>, options: SuiteOptions, database: BenchDatabase) => Promise<Result[]>

export const newJob = (payload: unknown = null): Job<unknown> => ({ scope: 'shop', key: randomUUID(), payload })

export function spreadOf(samples: readonly number[]): Pick<Result, 'quartiles' | 'pairs'> {
  return { quartiles: quartiles(samples), pairs: samples.length }
}

export async function openShop(database: BenchDatabase): Promise<Shop> {
  const url = new URL(database.url)
  url.pathname = randomUUID()
  await database.pool({ max: 1 }).query(`create database "${url.pathname.slice(1)}"`)
  const pool = database.pool({ connectionString: url.href, max: 5 })
  const once = core.createOnce({ store: stores.postgres(pool), quiet: true })
  await once.migrate()
  const children: ChildProcess[] = []
  return {
    pool,
    kind: (name) => once.define(name, { handler: (_op, payload: unknown) => payload }),
    async worker(env) {
      const child = await startProgram('controls/child.ts', [], { DATABASE_URL: url.href, ...env })
      children.push(child)
      await answerOf(child)
      return child
    },
    async close() {
      for (const child of children) child.kill('SIGKILL')
      await once.close()
    },
  }
}
