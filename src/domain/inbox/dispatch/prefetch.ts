/**
 * Prefetch: how many waiting rows a listener claims before a slot is free, and their way back if they do not start soon.
 *
 * Such a claim counts no attempt, so a crash costs its row none. The row then returns as a suspect, and from there on each
 * attempt is counted. (I15)
 *
 * No field holds the prefetcher's state. It follows from the measured times and from the local queue:
 *
 * | State | While | The next claim |
 * | --- | --- | --- |
 * | measuring | fewer than `SAMPLES_MIN` messages have ended | is for the free slots |
 * | off | messages are too slow to gain from it, or `attemptsMax` is 1 | is for the free slots |
 * | filling | at most half of `#size()` is in line | also takes the work of the next `PREFETCH_MS` |
 * | filled (`hasEnough`) | more than half of `#size()` is in line | prefetches nothing, because it would be a small one |
 * | resting | a claim without batches has just found nothing, and messages are in line | is not hurried by `wantsMore` |
 *
 * The rest ends after `PREFETCH_MS`, or when the last message of a key leaves the queue. Even while `#size()` is 0, a claim may
 * take whole batches, or further rows of a busy key (./claims-per-key.ts). In every state, `BYTES_MAX` bounds the prefetched bodies.
 *
 * A prefetched row is *in line* until it starts. It is given back if it has not started after `STALE_MS`, and the prefetcher then
 * measures again. Without batches, it is also given back if an earlier message of its key must wait. It is `returning` until the
 * store has released it.
 *
 * @module
 */

import type { ClaimDueOptions, WaitingClaim } from '../../../contracts/store/inbox/inbox-store.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import type { Envelope } from '../message/envelope.ts'
import { BusyKeys } from './claims-per-key.ts'
import type { LocalQueue } from './local-queue.ts'

/** Work for this long is prefetched, milliseconds. */
const PREFETCH_MS = 100
/** A message that has not started after this time goes back, so that another process can take it. */
export const STALE_MS = 250
/** Most messages that are prefetched. With batches it is one more batch for each slot. */
const COUNT_MAX = 200
/** Nothing is prefetched while the claimed bodies have this size. One claim takes half of it, and at least one row. */
const BYTES_MAX = 4_194_304
/** Messages that must end before their times are trusted. */
const SAMPLES_MIN = 20
/** Weight of the latest transaction in the average. */
const LATEST_WEIGHT = 0.1

export interface PrefetchSettings {
  readonly concurrency: number
  readonly attemptsMax: number
  readonly batch: { readonly max: number } | undefined
}

export interface PrefetchHost {
  readonly release: (claims: readonly WaitingClaim[]) => Promise<void>
  /** Claims have gone back. */
  readonly released: () => void
  /** A timer that the dispatcher clears when it stops. */
  readonly after: (ms: number, act: () => void) => void
  readonly isSuspended: () => boolean
}

export class Prefetch {
  /** Claims that have left the queue and may still be in the store. */
  readonly returning: Set<WaitingClaim> = new Set()
  readonly #settings: PrefetchSettings
  readonly #queue: LocalQueue
  readonly #host: PrefetchHost
  /** Average time for which one message holds a slot. */
  #messageMs = 0
  #samples = 0
  /** The store has made such a claim. */
  #isSupported = false
  readonly #busyKeys = new BusyKeys()
  /** When the last claim found nothing; undefined if there has been a reason for another one since. */
  #foundNothingMs: number | undefined

  constructor(settings: PrefetchSettings, queue: LocalQueue, host: PrefetchHost) {
    this.#settings = settings
    this.#queue = queue
    this.#host = host
  }

  /** A slot has worked on `count` messages for `ms`. */
  ended(ms: number, count: number): void {
    this.#samples += count
    this.#messageMs += (ms / count - this.#messageMs) * Math.max(LATEST_WEIGHT, count / this.#samples)
  }

  /** A message has left the queue. `waits`: its row is still in the store. `hasSuccessor`: the next one of its key is here. */
  settled({ key, claim }: Envelope, end: { waits: boolean; hasSuccessor: boolean; running: number }): void {
    if (!end.hasSuccessor) this.#foundNothingMs = undefined
    if (this.#settings.batch !== undefined) return
    if (!end.waits) return this.#busyKeys.ended(key, end.running < this.#settings.concurrency)
    this.#busyKeys.reset()
    // Their gates would refuse them one by one.
    if (key !== undefined && claim?.uncounted === true) void this.giveBack(this.#queue.dropInLine(claim.owner, key))
  }

  foundNothing(): void {
    if (this.#settings.batch === undefined) this.#foundNothingMs = performance.now()
  }

  /** Whether to claim now. While a key only passes from one message to the next, few claims look for other keys. */
  get wantsMore(): boolean {
    if (this.hasEnough) return false
    const sinceMs = this.#foundNothingMs
    return sinceMs === undefined || this.#queue.queued === 0 || performance.now() - sinceMs > PREFETCH_MS
  }

  /** The claims that have or need a slot. The messages of one key share theirs. */
  get claimCount(): number {
    return this.#queue.claimCount - (this.#settings.batch === undefined ? this.#queue.waitingForKey : 0)
  }

  /** So many messages are in line that a claim now would be a small one. */
  get hasEnough(): boolean {
    const size = this.#size()
    return size > 0 && this.#queue.queued - this.#queue.waitingForKey > size / 2
  }

  /** The bounds of the next claim; undefined if it must be an ordinary one. */
  request(running: number): ClaimDueOptions['prefetch'] {
    const { concurrency, batch, attemptsMax } = this.#settings
    this.#foundNothingMs = undefined
    const size = this.#size()
    const extra = attemptsMax > 1 && this.#messageMs < STALE_MS / 2 ? this.#busyKeys.extra : 0
    if ((size + extra === 0 && batch === undefined) || this.#queue.claimedBytes >= BYTES_MAX) return undefined
    const perSlot = batch?.max ?? 1
    const forSlots = (concurrency - running) * perSlot - (this.#queue.queued - this.#queue.waitingForKey)
    const room = size + Math.min(forSlots, concurrency * perSlot - this.claimCount)
    if (room <= 0 || this.hasEnough || (!this.#isSupported && this.#queue.claimCount >= concurrency)) return undefined
    const perKey = batch?.max ?? this.#busyKeys.perKey
    // Each claim has an owner of its own, so a release that is repeated cannot end a later claim of its row.
    return { owner: randomUUID(), limit: Math.max(room, 1 + extra), bytesMax: BYTES_MAX / 2, perKey }
  }

  /** Gives back those of the messages of one claim that are still in line after `STALE_MS`, unless they follow a key that moves. */
  watch(owner: string, count = 0): void {
    this.#isSupported = true
    this.#host.after(STALE_MS, () => {
      if (this.#host.isSuspended()) return this.watch(owner)
      const left = this.#queue.claims().filter((claim) => claim.owner === owner).length
      if (left > 0 && left < count && this.#queue.queued === this.#queue.waitingForKey) return this.watch(owner, left)
      const claims = this.#queue.dropInLine(owner)
      if (claims.length === 0) return
      this.#samples = 0
      this.#busyKeys.reset()
      void this.giveBack(claims)
    })
  }

  /** Without a release the rows would wait for the end of their lease, so it is repeated until the dispatcher stops. */
  async giveBack(claims: readonly WaitingClaim[]): Promise<void> {
    if (claims.length === 0) return
    for (const claim of claims) this.returning.add(claim)
    try {
      await this.#host.release(claims)
    } catch {
      const isOurs = claims.some((claim) => this.returning.has(claim))
      if (isOurs) this.#host.after(STALE_MS, () => void this.giveBack(claims))
      return
    }
    for (const claim of claims) this.returning.delete(claim)
    this.#host.released()
  }

  #size(): number {
    const { concurrency, batch, attemptsMax } = this.#settings
    // With one attempt, an event must not start again after a crash.
    if (this.#samples < SAMPLES_MIN || attemptsMax === 1) return 0
    const countMax = batch === undefined ? COUNT_MAX : concurrency * batch.max
    const size = Math.min(countMax, Math.floor((PREFETCH_MS * concurrency) / this.#messageMs))
    return size < Math.min(countMax, 2 * concurrency) ? 0 : size
  }
}
