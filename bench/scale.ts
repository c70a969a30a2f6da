/**
 * Scale: 1, 2 and 4 processes on one PostgreSQL. They share a number of guarded transactions, publish a backlog from one
 * lane each, or consume one partition each. The broker is in their memory, so only they and the database count.
 * A ratio is the rate over that of one process in the same round.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { once as event } from 'node:events'
import { type BenchDatabase, startDatabase } from './database.ts'
import { aboutDatabase } from './guard.ts'
import { median, quartiles } from './paired.ts'
import { startProgram } from './program.ts'
import { type Result, valueResult } from './report.ts'
import type { Order } from './scale-child.ts'
import { stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const PROCESSES = [1, 2, 4]
const KINDS = ['transactions', 'relay', 'consumers'] as const
const ANSWER_MS = 300_000
/** V8 has compiled most of a path after so many calls in each process. */
const WARM_UP = 4_000
/** A message costs the relay about a tenth of a transaction. */
const MESSAGES_FOR_EACH = 10

/** Each size has a schema of its own, because the number of lanes must not change while messages are pending. */
interface Group {
  readonly children: ChildProcess[]
  readonly rates: Readonly<Record<(typeof KINDS)[number], number[]>>
}

export async function scaleSuite({ say, pairs = 3, messages = 8_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  const groups = PROCESSES.map((): Group => ({ children: [], rates: { transactions: [], relay: [], consumers: [] } }))
  try {
    for (const [at, { children }] of groups.entries()) {
      const size = PROCESSES[at] ?? 1
      await stores.postgres(database.pool({ max: 1 }), { schema: `scale_${size}` }).migrate()
      while (children.length < size) {
        const child = await startProgram('scale-child.ts', [database.url, String(size), String(children.length)])
        children.push(child)
        await answerOf(child)
      }
      const count = Math.min(WARM_UP, Math.ceil(messages / 2))
      await all(children, { kind: 'transact', count })
      await all(children, { kind: 'consume', count })
    }
    for (let round = 0; round < pairs; round++) {
      for (const group of groups) await measure(database, group, messages)
      say(`  round ${round + 1} of ${pairs}`)
    }
    const results: Result[] = []
    for (const kind of KINDS) {
      const single = groups[0]?.rates[kind] ?? []
      for (const { children, rates } of groups) {
        const figures = {
          name: `scale-${kind}-${children.length}`,
          value: median(rates[kind]),
          unit: kind === 'transactions' ? 'operations/s' : 'messages/s',
          baseline: median(single),
          ratio: median(rates[kind].map((rate, round) => rate / (single[round] ?? rate))),
        }
        results.push(valueResult({ ...figures, direction: 'higher', quartiles: quartiles(rates[kind]), pairs }, say))
      }
    }
    return { ...aboutDatabase(database), results }
  } finally {
    for (const child of groups.flatMap(({ children }) => children)) child.kill('SIGKILL')
    await database.stop()
  }
}

async function measure(database: BenchDatabase, { children, rates }: Group, total: number): Promise<void> {
  const count = Math.ceil(total / children.length)
  await database.settle()
  rates.transactions.push((count * children.length) / (await all(children, { kind: 'transact', count })))
  rates.consumers.push((count * children.length) / (await all(children, { kind: 'consume', count })))
  await all(children, { kind: 'fill', count: count * MESSAGES_FOR_EACH })
  await database.settle()
  rates.relay.push((count * MESSAGES_FOR_EACH * children.length) / (await all(children, { kind: 'publish' })))
}

/** @returns Seconds until the last process has carried the order out. */
async function all(children: readonly ChildProcess[], order: Order): Promise<number> {
  const startMs = performance.now()
  const answers = children.map(answerOf)
  for (const child of children) child.send(order)
  await Promise.all(answers)
  return (performance.now() - startMs) / 1_000
}

async function answerOf(child: ChildProcess): Promise<void> {
  const [answer] = await event(child, 'message', { signal: AbortSignal.timeout(ANSWER_MS) })
  if (answer !== 'done') throw new Error(`a process of the suite failed: ${String(answer)}`)
}
