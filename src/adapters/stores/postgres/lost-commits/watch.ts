/**
 * Watch: raises this process's counter a second after it has written, and holds claims back until a new server is checked.
 *
 * A raise causes no further raise, so an idle process sends nothing. All stores of a pool and a schema share one watch.
 *
 * @module
 */

import { mayCheckInBackground } from '../../../../domain/standstill/background-checks-allowed.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import type { Reporter } from '../../../../shared/reporter.ts'
import { sqlState } from '../connection/classify.ts'
import { isEmbedded } from '../connection/database-address.ts'
import type { PgPool } from '../connection/driver-types.ts'
import { RecentJobs } from './recent-jobs.ts'
import type { Attempt, Witness, WitnessHost } from './witness.ts'

/** How soon a claim that had to wait asks again. */
export const UNCHECKED_RETRY_MS = 500
/** Raised by `server_is_checked`. */
const UNCHECKED = 'EO017'
const RAISE_MS = 1_000
/** A fail-over may take a minute. */
const RETRIES_MAX = 60
/** A standby lacks the last commits first. Their answers may arrive in another order, so the very last would not do. */
const ATTEMPTS_KEPT = 100
/** A frozen function may hold an older attempt, whose operation has been purged since. */
const ATTEMPT_MS = 1_800_000
/** A new server waits only for the writers of the last minute, and a database that goes to sleep also breaks connections. */
const RECENT_MS = 120_000

const watches = /* @__PURE__ */ new WeakMap<PgPool, Map<string, Watch>>()

export function watchOf(host: WitnessHost): Watch {
  const { pool, settings } = host
  const bySchema = watches.get(pool) ?? new Map<string, Watch>()
  if (!watches.has(pool) && 'on' in pool && typeof pool.on === 'function') {
    // A new or a broken connection may mean a new server, also for a process that has no more work.
    pool.on('connect', () => {
      for (const watch of bySchema.values()) watch.connected()
    })
    pool.on('error', () => {
      for (const watch of bySchema.values()) watch.disconnected()
    })
  }
  const watch = bySchema.get(settings.schema) ?? new Watch(host)
  watches.set(pool, bySchema.set(settings.schema, watch))
  return watch
}

export class Watch {
  /** That of the newest store, because an application may create one for each request. */
  reporter: Reporter | undefined
  /** The last claim of this process had to wait. */
  holdsClaims = false
  readonly jobs: RecentJobs = new RecentJobs()
  readonly #host: WitnessHost
  #witness: Promise<Witness> | undefined
  /** Confirmed since the last raise, which the counter does not cover yet. */
  #attempts: Attempt[] = []
  #hasWritten = false
  #wroteAtMs = 0
  #isDue = false
  /** A connection has broken since the last raise. */
  #isCutOff = false
  #failures = 0
  #raising: Promise<void> | undefined
  #checking: Promise<boolean> | undefined

  constructor(host: WitnessHost) {
    this.#host = host
  }

  wrote(): void {
    if (this.#hasWritten && this.#isDue) return
    this.#hasWritten = true
    this.#wroteAtMs = Date.now()
    this.#raiseSoon()
  }

  attempted(attempt: Attempt): void {
    this.wrote()
    if (this.#isDue && this.#attempts.push(attempt) > 2 * ATTEMPTS_KEPT) this.#attempts.splice(0, ATTEMPTS_KEPT)
  }

  disconnected(): void {
    this.#isCutOff = true
    if (this.#mayShow) this.#raiseSoon()
  }

  /** After a break it raises at once: only this process knows its lost jobs, and their callers are about to start them again. */
  connected(): void {
    if (!this.#mayShow) return
    this.#raiseSoon()
    if (this.#isCutOff && this.#isDue && mayCheckInBackground()) detached(() => void this.#raise().catch(() => {}))
  }

  get #mayShow(): boolean {
    return this.#raising === undefined && Date.now() - this.#wroteAtMs < RECENT_MS
  }

  /** Sends a statement that calls `server_is_checked`. Returns undefined if it has to wait. */
  async afterCheck<T>(send: () => Promise<T>): Promise<T | undefined> {
    let sent = await send().catch(unlessUnchecked)
    if (sent === undefined) {
      this.#checking ??= detached(() => this.#check()).finally(() => {
        this.#checking = undefined
      })
      if (await this.#checking) sent = await send().catch(unlessUnchecked)
    }
    this.holdsClaims = sent === undefined
    return sent
  }

  #load(): Promise<Witness> {
    const warn = (message: string) => this.reporter?.report('commits-lost', message)
    this.#witness ??= import('./witness.ts').then(({ Witness }) => new Witness(this.#host, warn))
    return this.#witness
  }

  async #check(): Promise<boolean> {
    await this.#raise()
    return await (await this.#load()).check()
  }

  #raiseSoon(): void {
    if (this.#isDue || !mayCheckInBackground() || isEmbedded(this.#host)) return
    this.#isDue = true
    const raise = () => {
      this.#isDue = false
      // Other parts report an outage, and a program may have ended its pool.
      if (mayCheckInBackground()) this.#raise().catch(() => ++this.#failures <= RETRIES_MAX && this.#raiseSoon())
    }
    detached(() => setTimeout(raise, RAISE_MS).unref())
  }

  async #raise(): Promise<void> {
    while (this.#raising !== undefined) await this.#raising.catch(() => {})
    const attempts = Date.now() - this.#wroteAtMs < ATTEMPT_MS ? this.#attempts : []
    const hasWritten = this.#hasWritten
    this.#attempts = []
    this.#hasWritten = false
    this.#raising = this.#load().then((witness) => witness.raise(attempts, this.jobs, hasWritten))
    try {
      await this.#raising
      this.#failures = 0
      this.#isCutOff = false
    } catch (error) {
      this.#isCutOff = true
      this.#attempts.unshift(...attempts.slice(-ATTEMPTS_KEPT))
      this.#hasWritten ||= hasWritten
      throw error
    } finally {
      this.#raising = undefined
    }
  }
}

function unlessUnchecked(error: Error): undefined {
  if (sqlState(error.cause ?? error) !== UNCHECKED) throw error
}
