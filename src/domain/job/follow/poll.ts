/**
 * Poll: reads the new output of all feeds of a process with one statement. A feed is only read while a follower waits for it, so a slow
 * follower costs nothing.
 *
 * @module
 */

import type { JobStore } from '../../../contracts/store/job/job-store.ts'
import type { OutputPage } from '../../../contracts/store/job/output.ts'
import { detached } from '../../../shared/detach-async-context.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { pause } from '../../../shared/waiting.ts'
import type { Engine } from '../../operation/engine.ts'
import type { Feed } from './feed.ts'

const POLL_MS = 125
/** A silent job is read again after a tenth of its silence, but at least this often. */
const SILENT_POLL_MS_MAX = 1_000
const SILENCE_SHARE = 10

interface Reader extends Pick<Engine<unknown>, 'runs'> {
  readonly store: { readonly jobs: Pick<JobStore<unknown>, 'output'> }
}

interface Waiting {
  /** Each gets the error, if there is one. */
  readonly followers: Set<(error?: Error) => void>
  readonly sinceMs: number
  dueMs: number
}

const polls = /* @__PURE__ */ new WeakMap<object, Poll>()

export function pollOf<Tx>(engine: Engine<Tx>): Poll {
  return polls.getOrInsertComputed(engine, () => new Poll(engine))
}

export class Poll {
  readonly #engine: Reader
  readonly #waiting: Map<Feed, Waiting> = new Map()
  #isRunning = false

  constructor(engine: Reader) {
    this.#engine = engine
  }

  /** Resolves when the feed has new rows or another state, or at an abort. It outlasts an outage of the store. */
  news(feed: Feed, signal: AbortSignal | undefined): Promise<void> {
    const { followers } = this.#waiting.getOrInsertComputed(feed, () => ({
      followers: new Set(),
      sinceMs: performance.now(),
      dueMs: 0,
    }))
    return new Promise((resolve, reject) => {
      const end = (error?: Error) => {
        signal?.removeEventListener('abort', abort)
        followers.delete(end)
        if (error === undefined) resolve()
        else reject(error)
      }
      const abort = () => end()
      followers.add(end)
      signal?.addEventListener('abort', abort)
      if (!this.#isRunning) void detached(() => this.#run())
    })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#waiting.size > 0) {
      const now = performance.now()
      const due = [...this.#waiting].filter(([, { dueMs }]) => dueMs <= now)
      for (const [, waiting] of due)
        waiting.dueMs = now + Math.min(SILENT_POLL_MS_MAX, (now - waiting.sinceMs) / SILENCE_SHARE)
      if (due.length > 0) await this.#read(due.map(([feed]) => feed))
      await pause(POLL_MS)
      for (const [feed, { followers }] of this.#waiting) if (followers.size === 0) this.#waiting.delete(feed)
    }
    this.#isRunning = false
  }

  async #read(feeds: readonly Feed[]): Promise<void> {
    const { runs, store } = this.#engine
    let pages: readonly OutputPage[]
    try {
      if (runs.isStopping) throw new OnceError('STORE_UNAVAILABLE', 'once.close() has ended the following of jobs')
      pages = await store.jobs.output(feeds.map(({ id, after }) => ({ id, after })))
    } catch (error) {
      if (runs.isStopping || !(isOnceError(error) && error.retryable))
        for (const feed of feeds) this.#wake(feed, error as Error)
      return
    }
    for (const [at, page] of pages.entries()) {
      const feed = feeds[at] as Feed
      try {
        feed.take(page)
        if (page.rows.length > 0 || page.state !== 'processing') this.#wake(feed)
      } catch (error) {
        this.#wake(feed, error as Error)
      }
    }
  }

  #wake(feed: Feed, error?: Error): void {
    const followers = this.#waiting.get(feed)?.followers ?? []
    this.#waiting.delete(feed)
    for (const end of followers) end(error)
  }
}
