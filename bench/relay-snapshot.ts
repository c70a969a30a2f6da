/**
 * Relay under an old snapshot: the delay from a commit to the publish with a million deleted rows that cannot be removed,
 * against the same without them. The broker confirms at once, so that its time does not hide that of the read.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Broker } from '../src/contracts/broker/contract.ts'
import { memoryBroker } from '../tools/memory/broker/index.ts'
import { type BenchDatabase, startDatabase } from './database.ts'
import { median, quartiles } from './paired.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

export const OLD_SNAPSHOT = 'relay-old-snapshot'
const DELETED_ROWS = 1_000_000
const SAMPLES = 60
/** The first messages connect, prepare, and let the low-water mark rise. */
const WARM_UP = 15
const RATIO_MAX = 2

/** Runs on a server of its own, because the snapshot would slow every other measurement. */
export async function oldSnapshotSuite(options: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const results = [await measure(database, options)]
    return { durable: database.durable, versions: { postgresql: database.version }, results }
  } finally {
    await database.stop()
  }
}

async function measure(database: BenchDatabase, { say, messages = DELETED_ROWS }: SuiteOptions): Promise<Result> {
  const pool = database.pool({ pipeline: true })
  const [clean, littered] = [await laneIn(database, 'clean'), await laneIn(database, 'littered')]
  const snapshot = await pool.connect()
  try {
    await snapshot.query('begin isolation level repeatable read; select 1')
    await pool.query(
      `insert into littered.outbox (lane, id, topic, payload, encoding, content_type, headers)
       select 0, gen_random_uuid(), 'order', repeat('x', 190), 'text', 'application/json', '{}' from generate_series(1, $1::int)`,
      [messages],
    )
    await pool.query('delete from littered.outbox')
    await pool.query('vacuum analyze littered.outbox')
    await database.settle()
    await Promise.all([clean.relay.start(), littered.relay.start()])
    const pairs: [without: number, withRows: number][] = []
    for (let sample = 0; sample < WARM_UP + SAMPLES; sample++) pairs.push([await clean.delay(), await littered.delay()])
    const measured = pairs.slice(WARM_UP)
    const baseline = median(measured.map(([without]) => without))
    const value = median(measured.map(([, withRows]) => withRows))
    const ratio = value / baseline
    return valueResult(
      {
        name: OLD_SNAPSHOT,
        value,
        unit: 'ms',
        direction: 'lower',
        baseline,
        ratio,
        quartiles: quartiles(measured.map(([without, withRows]) => withRows / without)),
        pairs: SAMPLES,
        limit: RATIO_MAX,
        ok: ratio <= RATIO_MAX,
      },
      say,
    )
  } finally {
    await Promise.all([clean.relay.stop(), littered.relay.stop()])
    snapshot.release(true)
  }
}

async function laneIn(database: BenchDatabase, schema: string) {
  const once = core.createOnce({ store: stores.postgres(database.pool({ pipeline: true }), { schema }) })
  await once.migrate()
  const memory = memoryBroker()
  let published: (at: number) => void = () => {}
  const broker: Broker = {
    name: 'instant',
    openPublisher: (options) =>
      Object.assign(memory.openPublisher(options), {
        publish(_: unknown, done: (result: { kind: 'confirmed' }) => void) {
          published(performance.now())
          queueMicrotask(() => done({ kind: 'confirmed' }))
        },
      }),
  }
  return {
    relay: once.relay({ broker }),
    async delay(): Promise<number> {
      // Longer than any batch is gathered, and out of step with every timer.
      await sleep(40 + Math.random() * 60)
      const publishedAt = new Promise<number>((resolve) => {
        published = resolve
      })
      await once.transaction({ scope: 'idle', key: crypto.randomUUID(), payload: null }, ({ outbox }) =>
        outbox.add({ topic: 'order', payload: null }),
      )
      const committedAt = performance.now()
      return Math.max(0.01, (await publishedAt) - committedAt)
    },
  }
}
