/**
 * Trial: one new operation, with its requests and the change of the counts since it began.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { count, nextTransaction, rowsSince, type Session } from './database.ts'
import { type Ids, newIds, type Request, requestOf, type Template } from './request.ts'
import { isDuplicateNotice, type Situation, waitLimitMs } from './retry-policy.ts'
import { type Attempt, invitesRetry, isOutage, send } from './send.ts'

/** The service and the database, and all that the probe has learned about them so far. */
export interface Scene {
  readonly session: Session
  readonly connect: () => Promise<Session>
  readonly counts: readonly string[]
  /** The tables that the counts read. */
  readonly tables: readonly string[]
  readonly checksCertificate: boolean
  readonly waitMs: number | undefined
  readonly signal: AbortSignal
  readonly onWait: (text: string) => void
  template: Template
  /** The time of an ordinary request; undefined before the first. */
  latencyMs: number | undefined
  /** The longest time from an answer to its effect; 0 if the effect was always there first. */
  lagMs: number
  replays: boolean
  /** The statuses of a first request and of its plain repeat. */
  usual: readonly Attempt['status'][] | undefined
  wasStuck: boolean
}

export const POLL_MS = 25
/** For a service that fails now and then. */
export const TRIES_MAX = 4
const QUIET_MS = 150
const FIRST_TIMEOUT_MS = 15_000
const TIMEOUT_MS = 4_000
const PAUSE_MS_MAX = 500
const ANNOUNCE_MS = 3_000

/** How long the counts must stand still. A worker may make a second effect one whole round after the first. */
export const quietMs = ({ lagMs }: Scene): number => (lagMs === 0 ? QUIET_MS : lagMs + 3 * QUIET_MS)

export const pause = ({ signal }: Scene, ms: number): Promise<void> => sleep(ms, undefined, { signal })

export const isSame = (a: readonly number[], b: readonly number[]): boolean =>
  a.length === b.length && a.every((value, index) => value === b[index])

export const moved = (change: readonly number[]): boolean => change.some((value) => value !== 0)

export class Trial {
  readonly scene: Scene
  readonly ids: Ids
  readonly request: Request
  /** In the order in which they ended. */
  readonly attempts: Attempt[] = []
  /** The answers at which a client gave up, with the time that it had waited. */
  readonly unresolved: { readonly last: Attempt; readonly waitedMs: number }[] = []
  readonly #before: readonly number[]
  readonly #firstTransaction: string

  private constructor(scene: Scene, ids: Ids, before: readonly number[], firstTransaction: string) {
    this.scene = scene
    this.ids = ids
    this.request = requestOf(scene.template, ids)
    this.#before = before
    this.#firstTransaction = firstTransaction
  }

  static async begin(scene: Scene, ids: Ids = newIds()): Promise<Trial> {
    return new Trial(scene, ids, await count(scene.session, scene.counts, ids), await nextTransaction(scene.session))
  }

  async send(request: Request = this.request, hangUp?: AbortSignal): Promise<Attempt> {
    const { latencyMs, waitMs = 0, checksCertificate, signal } = this.scene
    const attempt = await send(request, {
      timeoutMs: latencyMs === undefined ? Math.max(waitMs, FIRST_TIMEOUT_MS) : TIMEOUT_MS + 6 * latencyMs,
      checksCertificate,
      signal: hangUp === undefined ? signal : AbortSignal.any([signal, hangUp]),
    })
    this.attempts.push(attempt)
    return attempt
  }

  /** The first answer that is no outage, or the last of a few. */
  async sendPastOutages(request: Request = this.request): Promise<Attempt> {
    let last = await this.send(request)
    for (let tries = 1; tries < TRIES_MAX && isOutage(last); tries += 1) last = await this.send(request)
    return last
  }

  /** Sends the request again, as a careful client would, until the answer is final or the wait limit is reached. */
  async insist(first: Attempt, request: Request = this.request): Promise<Attempt> {
    const startedAt = performance.now() - (first.status === 'timeout' ? first.tookMs : 0)
    let [before, last] = [first, first]
    let announced = false
    for (let pauseMs = POLL_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      this.scene.signal.throwIfAborted()
      if (!invitesRetry(last) && last.status !== 202) return last
      const situation = await this.#situation()
      // 202 is final if it is the usual answer, but after a failure it may mean "in progress", like 409.
      const isUsual = last.status === 202 && this.scene.usual?.includes(202) !== false
      if (isUsual && (situation.hasEffect || !this.attempts.some(invitesRetry))) return last
      const waitedMs = performance.now() - startedAt
      const limitMs = waitLimitMs(last, situation)
      // A single outage must not hide the answer that has lasted.
      if (waitedMs >= limitMs && (isOutage(before) || !isOutage(last))) {
        if (!isDuplicateNotice(last, situation)) this.unresolved.push({ last, waitedMs })
        return last
      }
      if (waitedMs > ANNOUNCE_MS && limitMs > 2 * ANNOUNCE_MS && !announced) {
        announced = true
        this.scene.onWait(
          `No final answer yet (${last.status}): sending again for up to ${Math.round(limitMs / 1_000)} s`,
        )
      }
      // Only a rate limit could count an early repeat against the client.
      const askedMs = last.status === 429 ? (last.retryAfterMs ?? 0) : 0
      await pause(this.scene, Math.min(Math.max(pauseMs, askedMs), Math.max(0, limitMs - waitedMs)))
      before = last
      last = await this.send(request)
    }
  }

  async change(): Promise<number[]> {
    const now = await count(this.scene.session, this.scene.counts, this.ids)
    // Sums of decimals differ in their last binary digits.
    return now.map((value, index) => Number((value - (this.#before[index] ?? 0)).toFixed(6)) + 0)
  }

  /** The rows that were written since the trial began, as JSON, without its number, which may look like a time. */
  async rowsWritten(): Promise<string[]> {
    const rows = await rowsSince(this.scene.session, this.#firstTransaction)
    return rows.map((row) => row.replaceAll(String(this.ids.number), '0'))
  }

  /** Waits at most `limitMs` for every count to move, and returns the time that this took. */
  async awaitEffect(limitMs: number): Promise<number> {
    const startedAt = performance.now()
    let waitedMs = 0
    while ((await this.change()).includes(0) && waitedMs < limitMs) {
      await pause(this.scene, POLL_MS)
      waitedMs = performance.now() - startedAt
    }
    return waitedMs
  }

  /** The change after the counts have stood still. Counts that never do are returned as they are. */
  async settled(stillMs: number = quietMs(this.scene)): Promise<number[]> {
    let change = await this.change()
    for (let round = 0; round < 5; round += 1) {
      await pause(this.scene, stillMs)
      const next = await this.change()
      if (isSame(change, next)) break
      change = next
    }
    return change
  }

  async #situation(): Promise<Situation> {
    const { replays, wasStuck, waitMs } = this.scene
    return { hasEffect: moved(await this.change()), replays, wasStuck, waitMs }
  }
}
