/**
 * Drains: each queue is filled and drained once in every round. A ratio is the median over the rounds.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import type pg from 'pg'
import { withClient } from '../cpu.ts'
import type { BenchDatabase } from '../database.ts'
import { median, quartiles } from '../paired.ts'
import { answerOf, startProgram } from '../program.ts'
import { cpuLine, type Result, valueResult } from '../report.ts'
import { MAIL_QUEUES } from './mail-queues.ts'
import type { CompareOptions } from './options.ts'
import type { Command } from './queue-child.ts'

type QueueName = Command['queue']

interface Comparison {
  readonly ours: QueueName
  readonly peer: QueueName
  /** The least ratio of rates that meets the goal. */
  readonly limit?: number
  /** The greatest ratio of CPU that meets the goal. */
  readonly cpuLimit?: number
}

/** These peers can repeat an insert after a crash. */
export const AT_LEAST_ONCE: readonly Comparison[] = [
  { ours: 'jobs', peer: 'graphile', limit: 0.68 },
  { ours: 'jobs', peer: 'graphile-batching', limit: 0.25 },
  { ours: 'jobs', peer: 'pg-boss' },
  { ours: 'listeners', peer: 'graphile', limit: 0.8 },
  { ours: 'listeners', peer: 'graphile-batching' },
  { ours: 'listeners', peer: 'pg-boss' },
  { ours: 'batches', peer: 'graphile-batching', limit: 1.3 },
  { ours: 'batches', peer: 'pg-boss-bulk' },
]

/** These peers commit each insert once, as this package does, except for `graphile-batching`. */
export const SAME_PROMISE: readonly Comparison[] = [
  { ours: 'jobs', peer: 'pg-boss-transactional' },
  { ours: 'jobs', peer: 'pg-boss-transactional-50' },
  { ours: 'jobs', peer: 'graphile-keys' },
  { ours: 'job-batches', peer: 'graphile-keys', cpuLimit: 0.55 },
  { ours: 'job-batches', peer: 'pg-boss-transactional-50', cpuLimit: 0.9 },
  { ours: 'job-batches', peer: 'graphile-batching', cpuLimit: 1 },
  { ours: 'job-batches-bulk', peer: 'pg-boss-transactional-bulk', cpuLimit: 0.85 },
]

/** The README's job. The batching queues store nothing about a call, so no tuning reaches them. */
export const MAIL: readonly Comparison[] = [
  { ours: 'mail-busy', peer: 'graphile-mail-busy', cpuLimit: 1 },
  { ours: 'mail-busy', peer: 'graphile-batching-mail-busy' },
  { ours: 'mail-busy', peer: 'pg-boss-mail-busy' },
  { ours: 'mail-busy', peer: 'dbos-mail-busy' },
  { ours: 'mail-usual', peer: 'graphile-mail-usual', cpuLimit: 1.85 },
  { ours: 'mail-usual', peer: 'dbos-mail-usual', cpuLimit: 0.67 },
  { ours: 'three-steps-busy', peer: 'dbos-three-steps-busy', cpuLimit: 0.35 },
]

/** Such a queue does a hundred items a second, so it gets this part of them. */
const USUAL_SHARE = 0.1

interface Drained {
  readonly perSecond: number
  /** Microseconds, of the queue's process and PostgreSQL together. */
  readonly cpu: number
}

export const nameOf = ({ ours, peer }: Comparison): string => `${ours}-vs-${peer}`

export async function compareQueues(
  database: BenchDatabase,
  comparisons: readonly Comparison[],
  options: CompareOptions,
): Promise<Result[]> {
  const chosen = comparisons.filter((one) => options.wanted(nameOf(one)))
  if (chosen.length === 0) return []
  const rounds = await measure(database, chosen, options)
  return chosen.map(({ ours, peer, limit, cpuLimit }) => {
    const [own, other] = [rounds.get(ours) ?? [], rounds.get(peer) ?? []]
    const ratiosOf = (figure: keyof Drained) => own.map((one, at) => one[figure] / (other[at]?.[figure] ?? Number.NaN))
    const rateOf = (side: readonly Drained[]) => Math.round(median(side.map(({ perSecond }) => perSecond)))
    const [ratios, cpuRatios] = [ratiosOf('perSecond'), ratiosOf('cpu')]
    const ratio = median(ratios)
    const figures = { name: nameOf({ ours, peer }), value: rateOf(own), baseline: rateOf(other), ratio }
    const spread = { quartiles: quartiles(ratios), pairs: ratios.length }
    const goal = limit === undefined ? {} : { limit, ok: ratio >= limit }
    const result = valueResult({ unit: 'items/s', direction: 'higher', ...figures, ...spread, ...goal }, options.say)
    const cpuRatio = median(cpuRatios)
    const verdict =
      cpuLimit === undefined ? '' : `, goal at most ${cpuLimit}: ${cpuRatio <= cpuLimit ? 'met' : 'MISSED'}`
    options.say(cpuLine(cpuRatios) + verdict)
    return { ...result, cpuRatio, ...(cpuLimit !== undefined && { ok: cpuRatio <= cpuLimit }) }
  })
}

async function measure(
  database: BenchDatabase,
  chosen: readonly Comparison[],
  options: CompareOptions,
): Promise<Map<QueueName, Drained[]>> {
  const env = { DATABASE_URL: database.url }
  const admin = database.pool({ max: 1 })
  const children: ChildProcess[] = []
  try {
    const hosts = new Map<QueueName, ChildProcess>()
    const peers = Map.groupBy(
      chosen.map(({ peer }) => peer),
      (peer) => peer.startsWith('dbos'),
    )
    // DBOS polls while it is idle, which must not count against another peer.
    for (const queues of [chosen.map(({ ours }) => ours), ...peers.values()]) {
      const child = await startProgram('compare/queue-child.ts', [], env)
      children.push(child)
      await answerOf(child)
      for (const queue of queues) hosts.set(queue, child)
    }
    const rounds = new Map([...hosts.keys()].map((queue) => [queue, [] as Drained[]]))
    // Round 0 only warms up.
    for (let round = 0; round <= options.pairs; round++) {
      for (const [queue, child] of round % 2 === 0 ? [...hosts] : [...hosts].toReversed()) {
        const items = Math.ceil(options.items * (queue.endsWith('-usual') ? USUAL_SHARE : 1))
        await admin.query('truncate orders')
        await ask(child, { action: 'fill', queue, items })
        // Otherwise autovacuum would clean up after one queue during the turn of another.
        await admin.query('vacuum analyze')
        const meter = withClient(database.cpu, child.pid ?? 0)
        const before = meter.read()
        const ms = await ask(child, { action: 'drain', queue, items })
        const after = meter.read()
        const cpu = after.client + after.server - before.client - before.server
        // The child itself checks that each mail is sent once.
        if (!(queue in MAIL_QUEUES)) await assertDoneOnce(admin, queue, items)
        if (round > 0) rounds.get(queue)?.push({ perSecond: (1_000 * items) / ms, cpu })
      }
    }
    return rounds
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
