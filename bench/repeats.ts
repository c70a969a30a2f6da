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
/** The time between two writes, so that a slice pays for one. */
const SLICE_MS = 1_000

export async function repeatsSuite({ say, pairs = 40, messages = 20_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const store = stores.postgres(database.pool({ pipeline: true }))
    const repeats = await store.repeats?.()
    if (repeats === undefined) throw new Error('the store records no repeats')
    let isRecording = false
    // Otherwise the counts that are left would be written during the slices of the baseline.
    const inOwnSlices = async () => ({ ...repeats, hasRoom: () => isRecording && repeats.hasRoom() })
    const recording = core.createOnce({ store: { ...store, repeats: inOwnSlices } })
    const without = { ...store }
    delete without.repeats
    const plain = core.createOnce({ store: without })
    await plain.migrate()
    const keys = Array.from({ length: messages }, () => randomUUID())
    let next = 0
    const call = (once: typeof plain) => {
      isRecording = once === recording
      return once.transaction({ scope: 'shop', key: keys[next++ % keys.length] ?? '', payload: null }, () => 'done')
    }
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
