/**
 * Drains: each queue is filled and drained once in every round. A ratio is the median over the rounds.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { once as event } from 'node:events'
import type pg from 'pg'
import type { BenchDatabase } from '../database.ts'
import { median, quartiles } from '../paired.ts'
import { startProgram } from '../program.ts'
import { type Result, valueResult } from '../report.ts'
import type { CompareOptions } from './options.ts'
import type { Command } from './queue-child.ts'
import type { QueueName } from './queues.ts'

/** `limit` is the least ratio of rates that meets the goal. */
const COMPARISONS: readonly { readonly ours: QueueName; readonly peer: QueueName; readonly limit?: number }[] = [
  { ours: 'jobs', peer: 'graphile', limit: 1 },
  { ours: 'jobs', peer: 'graphile-batching' },
  { ours: 'jobs', peer: 'pg-boss' },
  { ours: 'listeners', peer: 'graphile', limit: 1.1 },
  { ours: 'listeners', peer: 'graphile-batching' },
  { ours: 'listeners', peer: 'pg-boss' },
  { ours: 'batches', peer: 'graphile-batching', limit: 2 },
  { ours: 'batches', peer: 'pg-boss-bulk' },
]

const COMMAND_MS_MAX = 120_000

export async function compareQueues(database: BenchDatabase, options: CompareOptions): Promise<Result[]> {
  const named = COMPARISONS.map((one) => ({ ...one, name: `${one.ours}-vs-${one.peer}` }))
  const chosen = named.filter(({ name }) => options.wanted(name))
  if (chosen.length === 0) return []
  const rates = await measure(database, chosen, options)
  return chosen.map(({ name, ours, peer, limit }) => {
    const [own, other] = [rates.get(ours) ?? [], rates.get(peer) ?? []]
    const ratios = own.map((rate, round) => rate / (other[round] ?? Number.NaN))
    const ratio = median(ratios)
    const figures = { value: Math.round(median(own)), baseline: Math.round(median(other)), ratio }
    const spread = { quartiles: quartiles(ratios), pairs: ratios.length }
    const goal = limit === undefined ? {} : { limit, ok: ratio >= limit }
    return valueResult({ name, unit: 'items/s', direction: 'higher', ...figures, ...spread, ...goal }, options.say)
  })
}

/** Items a second, for each queue and round. */
async function measure(
  database: BenchDatabase,
  chosen: typeof COMPARISONS,
  { pairs, items }: CompareOptions,
): Promise<Map<QueueName, number[]>> {
  const admin = database.pool({ max: 1 })
  const children: ChildProcess[] = []
  try {
    const hosts = new Map<QueueName, ChildProcess>()
    for (const side of ['ours', 'peer'] as const) {
      const child = await startProgram('compare/queue-child.ts', [], { DATABASE_URL: database.url })
      children.push(child)
      await answerOf(child)
      for (const comparison of chosen) hosts.set(comparison[side], child)
    }
    const rates = new Map([...hosts.keys()].map((queue) => [queue, [] as number[]]))
    // Round 0 only warms up.
    for (let round = 0; round <= pairs; round++) {
      for (const [queue, child] of round % 2 === 0 ? [...hosts] : [...hosts].toReversed()) {
        await admin.query('truncate orders')
        await ask(child, { action: 'fill', queue, items })
        // Otherwise autovacuum would clean up after one queue during the turn of another.
        await admin.query('vacuum analyze')
        const ms = await ask(child, { action: 'drain', queue, items })
        await assertDoneOnce(admin, queue, items)
        if (round > 0) rates.get(queue)?.push((1_000 * items) / ms)
      }
    }
    return rates
  } finally {
    for (const child of children) child.kill('SIGKILL')
  }
}

/** @throws {Error} The table `orders` does not hold exactly one row for each of `items` customers. */
async function assertDoneOnce(pool: pg.Pool, subject: string, items: number): Promise<void> {
  const { rows } = await pool.query(
    'select count(*)::int as written, count(distinct customer)::int as done from orders',
  )
  const { written, done } = rows[0]
  if (written !== items || done !== items)
    throw new Error(`${subject} wrote ${written} rows for ${done} of ${items} items`)
}

function ask(child: ChildProcess, command: Command): Promise<number> {
  child.send(command)
  return answerOf(child)
}

async function answerOf(child: ChildProcess): Promise<number> {
  const answered = new AbortController()
  const timer = setTimeout(() => answered.abort(new Error(`no answer within ${COMMAND_MS_MAX} ms`)), COMMAND_MS_MAX)
  const exited = event(child, 'exit', answered).then(() => {
    throw new Error('the process of a queue has ended')
  })
  try {
    const [ms] = await Promise.race([event(child, 'message', answered), exited])
    return ms
  } finally {
    clearTimeout(timer)
    answered.abort()
  }
}
