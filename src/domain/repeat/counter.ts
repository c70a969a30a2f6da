/**
 * Counter: counts repeats in memory, so that a replay writes nothing, and moves the counts to the store in batches.
 *
 * A batch that fails is counted as dropped and never sent again, because it may have been stored. So a count can be too low, but
 * never too high.
 *
 * @module
 */

import type { NewRepeats } from '../../contracts/store/repeat-counts.ts'
import { isUnderTest } from '../../shared/background-checks-allowed.ts'
import { detached } from '../../shared/detach-async-context.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { DROPPED, idOfMessage } from './ids-and-retention.ts'
import { EVENTS, type Repeat, type RepeatHost } from './repeat.ts'

interface Count extends Omit<NewRepeats, 'count' | 'firstAgeMs' | 'lastAgeMs'> {
  count: number
  /** By `performance.now()`. */
  readonly firstMs: number
  lastMs: number
}

export const COUNTS_MAX = 10_000
export const BATCH_ROWS_MAX = 500
const WRITE_MS = 1_000
/** After a failed write, which may have cost the pool a connection. */
const REST_MS = 30_000

export class RepeatCounter {
  readonly #host: RepeatHost
  /** Oldest first. */
  readonly #counts: Map<string, Count> = new Map()
  /** Repeats that found no room, or whose write failed. */
  #dropped = 0
  #restUntilMs = 0
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  /** @param early - The repeats that came while this file was loaded. */
  constructor(host: RepeatHost, early: readonly Repeat[] = []) {
    this.#host = host
    for (const repeat of early) this.add(repeat)
    host.registry.onLastStop(() => this.flush())
  }

  add([id, part, ending, name, atMs]: Repeat): void {
    const event = EVENTS[ending]
    if (event === undefined) return
    // No id of a message holds a NUL.
    const key = `${id}\0${part}\0${event}\0${name}`
    const known = this.#counts.get(key)
    if (known !== undefined) {
      known.count += 1
      known.lastMs = atMs
    } else if (this.#counts.size < COUNTS_MAX) {
      this.#counts.set(key, { id, part, event, name, count: 1, firstMs: atMs, lastMs: atMs })
    } else this.#dropped += 1
    this.#plan()
  }

  /** Writes one batch if the pool has room, or with `isAll` everything. Never rejects. */
  flush(isAll = false): Promise<void> {
    this.#writing = this.#writing.then(() => this.#write(isAll)).catch(() => {})
    return this.#writing
  }

  /** Dropped repeats alone plan no write, or a pool that has ended would be tried forever. */
  #plan(): void {
    if (this.#timer !== undefined || this.#counts.size === 0 || this.#host.registry.isClosing || isUnderTest()) return
    const write = async () => {
      await this.flush()
      this.#timer = undefined
      this.#plan()
    }
    const afterMs = Math.max(WRITE_MS, this.#restUntilMs - performance.now())
    this.#timer = detached(() => setTimeout(() => void write(), afterMs).unref())
  }

  async #write(isAll: boolean): Promise<void> {
    const repeats = await this.#host.store.repeats?.()
    if (repeats === undefined || !(isAll || repeats.hasRoom())) return
    // Bounded, because repeats may keep coming.
    for (let left = isAll ? COUNTS_MAX : BATCH_ROWS_MAX; left > 0; left -= BATCH_ROWS_MAX) {
      const rows = this.#takeBatch()
      if (rows.length === 0) return
      try {
        await repeats.add(rows)
      } catch (error) {
        return this.#failed(rows, error)
      }
    }
  }

  #takeBatch(): NewRepeats[] {
    const nowMs = performance.now()
    const rows: NewRepeats[] = []
    for (const [key, { id, firstMs, lastMs, ...counted }] of this.#counts) {
      if (rows.length === BATCH_ROWS_MAX) break
      this.#counts.delete(key)
      const ages = { firstAgeMs: Math.floor(nowMs - firstMs), lastAgeMs: Math.floor(nowMs - lastMs) }
      rows.push({ id: counted.part === 'delivery' ? idOfMessage(id) : id, ...counted, ...ages })
    }
    if (this.#dropped > 0) rows.push({ ...DROPPED, count: this.#dropped, firstAgeMs: 0, lastAgeMs: 0 })
    this.#dropped = 0
    return rows
  }

  #failed(rows: readonly NewRepeats[], error: unknown): void {
    for (const { count } of rows) this.#dropped += count
    this.#restUntilMs = performance.now() + REST_MS
    // Other parts report an outage, and a program may end its pool without `once.close()`.
    if (!isOnceError(error, 'SCHEMA_MISSING')) return
    const message = `This process cannot record repeats, so show leaves them out. Its work is not affected. ${causeOf(error)}`
    this.#host.reporter.report('repeats-refused', message, '', { error })
  }
}
