/**
 * Guard: the cost of once.transaction and once.statement around one insert of the user, against the bare transaction.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import type { TransactionOptions } from '../src/domain/operation/options.ts'
import type { LiveOnce } from '../src/once/once-type.ts'
import { type BenchDatabase, bareTransaction, orderInsert, startDatabase } from './database.ts'
import { paired } from './paired.ts'
import { type RatioGoal, type Result, ratioResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const SCOPE = ['acme', 'orders.create']
const SLICE_MS = 320
/** V8 optimises an operation's code during the first five thousand calls; later measurements share that code. */
const WARM_UP_FIRST = 8_000
const WARM_UP = 2_000

/** One guarded insert under a key of its own. */
export async function guardedInsert(once: LiveOnce<pg.PoolClient>, options?: TransactionOptions): Promise<unknown> {
  const operation = { scope: SCOPE, key: randomUUID(), payload: { customer: 'c-7', amountCents: 4_200 } }
  return await once.transaction(operation, insertOrder, options)
}

async function insertOrder({ tx }: { tx: pg.PoolClient }): Promise<{ orderId: string }> {
  const { rows } = await tx.query(orderInsert('c-7'))
  return { orderId: rows[0].id }
}

const OPTIMISTIC: TransactionOptions = { optimistic: true }

export async function guardSuite({ say, pairs = 15, only }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const piped = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(piped) })
    await once.migrate()
    const results: Result[] = []
    const measure = async (
      name: string,
      run: () => Promise<unknown>,
      callers: number,
      goal: RatioGoal,
      pool = piped,
    ) => {
      if (only !== undefined && only !== name) return
      await database.settle()
      const baseline = () => bareTransaction(pool)
      const warmUp = results.length === 0 ? WARM_UP_FIRST : WARM_UP
      const { cpu } = database
      const figures = await paired({ candidate: run, baseline, callers, pairs, sliceMs: SLICE_MS, warmUp, cpu })
      results.push(ratioResult(name, figures, goal, say))
    }
    await measure('guard-default', () => guardedInsert(once), 64, { cpuLimit: 2.1 })
    await measure('guard-default-1', () => guardedInsert(once), 1, { limit: 0.45, p50Limit: 2.4 })
    await measure('guard-optimistic', () => guardedInsert(once, OPTIMISTIC), 64, { cpuLimit: 2 })
    await measure('guard-statement', () => statementInsert(once), 64, { cpuLimit: 1.3 })
    const unmodified = database.pool()
    const onUnmodified = core.createOnce({ store: stores.postgres(unmodified) })
    await measure('guard-stock-pool', () => guardedInsert(onUnmodified), 64, { cpuLimit: 2.1 }, unmodified)
    return { ...aboutDatabase(database), results }
  } finally {
    await database.stop()
  }
}

async function statementInsert(once: LiveOnce<pg.PoolClient>): Promise<unknown> {
  const operation = { scope: SCOPE, key: randomUUID(), payload: { customer: 'c-7', amountCents: 4_200 } }
  const { text, values } = orderInsert('c-7')
  return await once.statement(operation, { text, values })
}

export function aboutDatabase(database: BenchDatabase): Pick<SuiteResult, 'durable' | 'versions'> {
  return { durable: database.durable, versions: { postgresql: database.version } }
}
