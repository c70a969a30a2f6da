/**
 * Repeats: the cost of recording them for a replay. Each replay has another key, so each one becomes a row of a batch.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { startDatabase } from './database.ts'
import { aboutDatabase } from './guard.ts'
import { paired } from './paired.ts'
import { ratioResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const CALLERS = 4
/** A write comes a second after its repeats, so a slice must be long for most writes to fall into their own side. */
const SLICE_MS = 5_000

export async function repeatsSuite({ say, pairs = 12, messages = 20_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const store = stores.postgres(database.pool({ pipeline: true }))
    const { repeats: _, ...without } = store
    const recording = core.createOnce({ store })
    const plain = core.createOnce({ store: without })
    await plain.migrate()
    const keys = Array.from({ length: messages }, () => randomUUID())
    let next = 0
    const call = (once: typeof plain) =>
      once.transaction({ scope: 'shop', key: keys[next++ % keys.length] ?? '', payload: null }, () => 'done')
    while (next < keys.length) await Promise.all(Array.from({ length: CALLERS }, () => call(plain)))
    await database.settle()
    const figures = await paired({
      candidate: () => call(recording),
      baseline: () => call(plain),
      callers: CALLERS,
      sliceMs: SLICE_MS,
      pairs,
      warmUp: 5_000,
      cpu: database.cpu,
    })
    await recording.close()
    return { ...aboutDatabase(database), results: [ratioResult('replay-recorded', figures, { cpuLimit: 1.05 }, say)] }
  } finally {
    await database.stop()
  }
}
