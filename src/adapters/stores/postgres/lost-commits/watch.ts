/**
 * Watch: raises this process's counter a second after it has written, and holds claims back until a new server is checked.
 *
 * A raise causes no further raise, so an idle process without a worker sends nothing. All stores of a pool and a schema share one watch.
 *
 * @module
 */

import type { ClaimableKind } from '../../../../contracts/store/job/job-store.ts'
import { mayCheckInBackground } from '../../../../shared/background-checks-allowed.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import type { Reporter } from '../../../../shared/reporter.ts'
import { bounded } from '../../../../shared/waiting.ts'
import { sqlState } from '../connection/classify.ts'
import { isEmbedded } from '../connection/database-address.ts'
import type { PgPool } from '../connection/driver-types.ts'
import { JobMemory } from './recent-jobs.ts'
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
/** Keeps the row of a worker that only polls within that minute. */
const SERVING_MS = 20_000
/** A database that is down must not hold up the end of a process. */
const SIGN_OFF_MS = 2_000
/** A process that has not asked for so long does not know whether the check goes on. */
const HELD_MS = 10_000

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
  readonly memory: JobMemory = new JobMemory()
  readonly #workers = new Set<() => readonly ClaimableKind[]>()
  /** The objects of `createOnce` that have not closed. */
  #users = 0
  #isClosed = false
  /** When the first and the last of the claims in a row had to wait. */
  #held: { readonly sinceMs: number; readonly atMs: number } | undefined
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

  /** For how long the claims of this process have had to wait. */
  get heldMs(): number | undefined {
    const nowMs = performance.now()
    return this.#held !== undefined && nowMs - this.#held.atMs < HELD_MS ? nowMs - this.#held.sinceMs : undefined
  }

  signOn(): void {
    this.#users += 1
  }

  async signOff(): Promise<void> {
    this.#users -= 1
    if (this.#users > 0 || Date.now() - this.#wroteAtMs > RECENT_MS) return
    this.#isClosed = true
    this.#hasWritten = true
    await bounded(this.#raiseNow(), SIGN_OFF_MS)
  }

  serve(kinds: () => readonly ClaimableKind[]): () => void {
    this.#workers.add(kinds)
    this.wrote()
    void this.#raiseNow()
    const timer = this.#mayRaise ? detached(() => setInterval(() => this.wrote(), SERVING_MS).unref()) : undefined
    return () => {
      clearInterval(timer)
      this.#workers.delete(kinds)
      this.wrote()
    }
  }

  wrote(): void {
    if (this.#hasWritten && this.#isDue && !this.#isClosed) return
    this.#hasWritten = true
    this.#wroteAtMs = Date.now()
    this.#raiseSoon()
    if (!this.#isClosed) return
    this.#isClosed = false
    void this.#raiseNow()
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
    if (this.#isCutOff && this.#isDue) void this.#raiseNow()
  }

  get #mayShow(): boolean {
    return this.#raising === undefined && Date.now() - this.#wroteAtMs < RECENT_MS
  }

  /** Sends a statement that calls `server_is_checked`. Returns undefined if it has to wait. */
  async afterCheck<T>(send: () => Promise<T>): Promise<T | undefined> {
    const sent = await send().catch(unlessUnchecked)
    if (sent === undefined) return (await this.check()) ? await send().catch(unlessUnchecked) : undefined
    this.#held = undefined
    return sent
  }

  /** Takes one turn in the check of a new server. Returns whether claims may go on. */
  async check(): Promise<boolean> {
    this.#checking ??= detached(() => this.#check()).finally(() => {
      this.#checking = undefined
    })
    const isOpen = await this.#checking
    const atMs = performance.now()
    this.#held = isOpen ? undefined : { sinceMs: atMs - (this.heldMs ?? 0), atMs }
    return isOpen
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

  get #mayRaise(): boolean {
    return mayCheckInBackground() && !isEmbedded(this.#host)
  }

  async #raiseNow(): Promise<void> {
    if (this.#mayRaise) await detached(() => this.#raise().catch(() => {}))
  }

  #raiseSoon(): void {
    if (this.#isDue || !this.#mayRaise) return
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
    const kinds = [...new Set([...this.#workers].flatMap((kindsOf) => kindsOf().map(({ kind }) => kind)))]
    const state = { attempts, hasWritten, kinds, isClosed: this.#isClosed }
    this.#raising = this.#load().then((witness) => witness.raise(state, this.memory))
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
