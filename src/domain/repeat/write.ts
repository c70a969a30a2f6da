/**
 * Write: moves the counts of this process to the store, in batches.
 *
 * A batch that fails is counted as dropped and never sent again, because it may have been stored. So a count can be too low, but
 * never too high.
 *
 * @module
 */

import type { NewRepeats } from '../../contracts/store/repeat.ts'
import { causeOf } from '../../shared/cause.ts'
import { isOnceError } from '../../shared/errors.ts'
import { COUNTS_MAX, type RepeatCounter, type RepeatHost } from './counter.ts'
import { DROPPED, idOfMessage } from './rows.ts'

export const BATCH_ROWS_MAX = 1_000
/** A failed write may cost the pool a connection. */
export const REST_MS = 30_000

/** Implements `RepeatCounter.flush`. */
export async function writeRepeats(
  counter: RepeatCounter,
  { store, reporter }: RepeatHost,
  isAll = false,
): Promise<number | undefined> {
  const repeats = await store.repeats?.()
  if (repeats === undefined || !(isAll || repeats.hasRoom())) return undefined
  // Repeats may keep coming meanwhile.
  for (let left = isAll ? COUNTS_MAX : BATCH_ROWS_MAX; left > 0; left -= BATCH_ROWS_MAX) {
    const rows = takeBatch(counter)
    if (rows.length === 0) break
    try {
      await repeats.add(rows)
    } catch (error) {
      for (const { count } of rows) counter.dropped += count
      // Other parts report an outage, and a program may end its pool without `once.close()`.
      if (isOnceError(error, 'SCHEMA_MISSING')) {
        const message = `This process cannot record repeats, so show leaves them out. Its work is not affected. ${causeOf(error)}`
        reporter.report('repeats-refused', message, '')
      }
      return REST_MS
    }
  }
  return undefined
}

function takeBatch(counter: RepeatCounter): NewRepeats[] {
  const nowMs = performance.now()
  const rows: NewRepeats[] = []
  for (const [key, [count, firstMs, lastMs]] of counter.counts) {
    if (rows.length === BATCH_ROWS_MAX) break
    counter.counts.delete(key)
    const [id = '', part = '', event = '', name = ''] = key.split('\0')
    const ages = { firstAgeMs: Math.floor(nowMs - firstMs), lastAgeMs: Math.floor(nowMs - lastMs) }
    rows.push({ id: part === 'delivery' ? idOfMessage(id) : id, part, event, name, count, ...ages })
  }
  if (counter.dropped > 0) rows.push({ ...DROPPED, count: counter.dropped, firstAgeMs: 0, lastAgeMs: 0 })
  counter.dropped = 0
  return rows
}
