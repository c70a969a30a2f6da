/**
 * Poll: reads the next page for all followers of a process with one statement. Followers at the same position of a feed share their page.
 * A page is only read while a follower waits for it, so a slow follower costs nothing.
 *
 * @module
 */

import type { JobStore } from '../../../contracts/store/job/job-store.ts'
import type { OutputPage } from '../../../contracts/store/job/output.ts'
import { detached } from '../../../shared/detach-async-context.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { Wake } from '../../../shared/wakeable-sleep.ts'
import type { Engine } from '../../operation/engine.ts'
import { PAGE_BYTES_MAX } from '../../stored/output-pages.ts'
import type { Feed } from './feed.ts'
import type { Position } from './reader.ts'

const POLL_MS = 125
/** A silent job is read again after a tenth of its silence, but at least this often. */
const SILENT_POLL_MS_MAX = 1_000
const SILENCE_SHARE = 10
/** The pages of one statement share this size, but each has at least one row. */
const READ_BYTES_MAX = 8_388_608

interface Host extends Pick<Engine<unknown>, 'runs'> {
  readonly store: { readonly jobs: Pick<JobStore<unknown>, 'output'> }
}

/** The followers that wait at one position. */
interface Waiting {
  readonly feed: Feed
  readonly key: string
  readonly position: Position
  readonly followers: Set<(end: OutputPage | Error) => void>
  readonly sinceMs: number
  dueMs: number
}

const polls = /* @__PURE__ */ new WeakMap<object, Poll>()

export function pollOf<Tx>(engine: Engine<Tx>): Poll {
  return polls.getOrInsertComputed(engine, () => new Poll(engine))
}

export class Poll {
  readonly #engine: Host
  readonly #waiting: Map<Feed, Map<string, Waiting>> = new Map()
  readonly #wake = new Wake()
  #isRunning = false

  constructor(engine: Host) {
    this.#engine = engine
  }

  /**
   * Resolves with the next page that has rows or another state, or with undefined at an abort. It outlasts an outage of the store.
   *
   * @param isBehind - The last page was cut, so this one need not wait for the next poll.
   */
  next(feed: Feed, position: Position, isBehind: boolean, signal?: AbortSignal): Promise<OutputPage | undefined> {
    const key = `${position.after} ${position.isSeek}`
    const { followers } = this.#waiting
      .getOrInsertComputed(feed, () => new Map())
      .getOrInsertComputed(key, () => ({
        feed,
        key,
        position,
        followers: new Set(),
        sinceMs: performance.now(),
        dueMs: 0,
      }))
    return new Promise((resolve, reject) => {
      const end = (page?: OutputPage | Error) => {
        signal?.removeEventListener('abort', abort)
        followers.delete(end)
        if (page === undefined || 'rows' in page) resolve(page)
        else reject(page)
      }
      const abort = () => end()
      followers.add(end)
      signal?.addEventListener('abort', abort)
      if (!this.#isRunning) void detached(() => this.#run())
      else if (isBehind) this.#wake.notify()
    })
  }

  get #all(): Waiting[] {
    return [...this.#waiting.values()].flatMap((byPosition) => [...byPosition.values()])
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#waiting.size > 0) {
      await this.#readDue()
      await this.#wake.sleep(POLL_MS)
      for (const waiting of this.#all) if (waiting.followers.size === 0) this.#remove(waiting)
    }
    this.#isRunning = false
  }

  async #readDue(): Promise<void> {
    const { runs, store } = this.#engine
    const now = performance.now()
    const due = this.#all.filter(({ dueMs }) => dueMs <= now)
    if (due.length === 0) return
    for (const waiting of due)
      waiting.dueMs = now + Math.min(SILENT_POLL_MS_MAX, (now - waiting.sinceMs) / SILENCE_SHARE)
    try {
      if (runs.isStopping) throw new OnceError('STORE_UNAVAILABLE', 'once.close() has ended the following of jobs')
      const requests = due.map(({ feed, position }) => ({ id: feed.id, ...position }))
      const pages = await store.jobs.output(requests, Math.min(PAGE_BYTES_MAX, Math.ceil(READ_BYTES_MAX / due.length)))
      for (const [at, page] of pages.entries()) this.#give(due[at] as Waiting, page)
    } catch (error) {
      if (runs.isStopping || !(isOnceError(error) && error.retryable))
        for (const waiting of due) this.#end(waiting, error as Error)
    }
  }

  #give(waiting: Waiting, page: OutputPage): void {
    try {
      if (page.rows.length > 0 || page.state !== 'processing') this.#end(waiting, waiting.feed.take(page))
    } catch (error) {
      this.#end(waiting, error as Error)
    }
  }

  #end(waiting: Waiting, page: OutputPage | Error): void {
    this.#remove(waiting)
    for (const end of waiting.followers) end(page)
  }

  #remove({ feed, key }: Waiting): void {
    const byPosition = this.#waiting.get(feed)
    byPosition?.delete(key)
    if (byPosition?.size === 0) this.#waiting.delete(feed)
  }
}
