/**
 * Listeners: from a full outbox to the commit of one insert for each message. The baseline is their limit: the same
 * transactions without a message, as many at a time.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import type { LiveOnce } from '../src/index.ts'
import { bareTransaction, orderInsert, startDatabase } from './database.ts'
import { aboutDatabase } from './guard.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const PER_TRANSACTION = 1_000
const CASES = [
  { name: 'listener-default', concurrency: 2, keyOf: randomUUID },
  { name: 'listener-one-key', concurrency: 1, keyOf: () => 'shop' },
]

export async function listenersSuite({ say, only, pairs = 3, messages = 5_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    const results: Result[] = []
    for (const { name, concurrency, keyOf } of CASES.filter((one) => (only ?? one.name) === one.name)) {
      const runs = []
      for (let pair = 0; pair < pairs; pair += 1) {
        await fill(once, messages, keyOf)
        const baseline = await perSecond(messages, () => plain(pool, messages, concurrency))
        const value = await perSecond(messages, () => deliver(once, concurrency))
        runs.push({ value, baseline, ratio: value / baseline })
      }
      const sorted = runs.toSorted((a, b) => a.ratio - b.ratio)
      const at = (share: number) => sorted[Math.floor(share * pairs)] ?? { value: 0, ratio: 0 }
      const quartiles = [at(0.25).ratio, at(0.75).ratio] as const
      results.push(valueResult({ name, ...at(0.5), unit: 'messages/s', direction: 'higher', quartiles, pairs }, say))
    }
    return { ...aboutDatabase(database), results }
  } finally {
    await database.stop()
  }
}

async function fill(once: LiveOnce<pg.PoolClient>, messages: number, keyOf: () => string): Promise<void> {
  const message = () => ({ topic: 'order.created.v1', orderingKey: keyOf(), payload: { amountCents: 4_200 } })
  for (let left = messages; left > 0; left -= PER_TRANSACTION) {
    await once.transaction({ scope: 'bench', key: randomUUID(), payload: null }, async ({ outbox }) => {
      await outbox.add(Array.from({ length: Math.min(left, PER_TRANSACTION) }, message))
    })
  }
}

async function deliver(once: LiveOnce<pg.PoolClient>, concurrency: number): Promise<void> {
  const listeners = await once.listen({
    orders: { topics: ['order.created.v1'], concurrency, handle: ({ tx }) => tx.query(orderInsert('c-7')) },
  })
  await listeners.drain({ timeoutMs: 600_000 })
  await listeners.stop()
}

async function plain(pool: pg.Pool, messages: number, concurrency: number): Promise<void> {
  const caller = async () => {
    for (let done = 0; done < messages / concurrency; done += 1) await bareTransaction(pool)
  }
  await Promise.all(Array.from({ length: concurrency }, caller))
}

async function perSecond(messages: number, run: () => Promise<void>): Promise<number> {
  const startedMs = performance.now()
  await run()
  return (1_000 * messages) / (performance.now() - startedMs)
}
