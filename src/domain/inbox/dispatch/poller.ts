/**
 * Poller: a consumer's background work on the store. It claims waiting rows when they are due, renews the claims, and
 * purges old marks. It holds no messages.
 *
 * A claim is committed before its message runs, and counted unless it is a prefetch (I15). It lasts until its owner settles it,
 * gives it back, or stops renewing it for longer than the lease (B77).
 *
 * @module
 */

import type {
  ClaimDueOptions,
  ClaimedDue,
  ClaimedWaiting,
  InboxStore,
  WaitingClaim,
} from '../../../contracts/store/inbox/inbox-store.ts'
import type { Loop } from '../../../shared/loop-lifecycle.ts'
import { SharedPoll } from '../../../shared/shared-poll.ts'
import { backoffMs, lookAgainMs, pause } from '../../../shared/waiting.ts'

/** First pause after a failed purge. Later pauses grow, because a purge is never urgent. */
const PURGE_AGAIN_MIN_MS = 1_000

/** Extra rows that a quick look reads, because other processes may be claiming the first ones. */
const FRONT_EXTRA = 16

export interface PollerSettings {
  readonly consumer: string
  readonly leaseMs: number
  readonly pollMs: number
  /** Every message of this consumer is a waiting row, so there may be very many. */
  readonly expectsBacklog?: boolean
  /** How long marks stay after their retention, so that a late repeat is reported as expired. */
  readonly graceMs: number
  readonly purgeEveryMs: number
  readonly purgeMax: number
}

/** ./row-claims.ts, as the poller sees it. */
export interface ClaimHolder {
  /** Undefined if it can take no more claims now. */
  nextClaim(): ClaimDueOptions | undefined
  /** `askedAtMs`: the monotonic time before the store was asked. */
  addClaimed(due: ClaimedDue, askedAtMs: number): void
  /** The claims to renew. */
  claims(): readonly WaitingClaim[]
  loseClaims(claims: readonly WaitingClaim[]): void
}

export interface PollerHost {
  readonly store: Pick<InboxStore<never>, 'claimDue' | 'dueConsumers' | 'renew' | 'purgeMarks'>
  readonly loop: Pick<Loop, 'signal' | 'wake'>
  readonly holder: ClaimHolder
  /** Returns the rows that a handler can get, and deals with the others (../fallback/undecryptable.ts). */
  readonly readable?: (rows: readonly ClaimedWaiting[]) => Promise<readonly ClaimedWaiting[]>
  readonly purged: (count: number) => void
  /** An operator's pause, which arrives with the answer to a claim. */
  readonly pause?: {
    readonly isOn: () => boolean
    readonly set: (isOn: boolean) => void
    /** Takes no row, so it only asks whether the pause has ended. */
    readonly emptyClaim: () => ClaimDueOptions
  }
  readonly storeAnswered?: () => void
  readonly storeFailed: (error: unknown) => void
}

export class Poller {
  readonly #settings: PollerSettings
  readonly #host: PollerHost
  #claiming: Promise<number | undefined> | undefined
  #sharedLook: Promise<boolean> | undefined
  #nextPurgeMs: number
  #purgeFailures = 0
  #purgedUntil: string | undefined
  #isBusy = false
  /** When a look at all rows last found nothing, by the monotonic clock. */
  #foundNothingMs = Number.NEGATIVE_INFINITY

  constructor(settings: PollerSettings, host: PollerHost) {
    this.#settings = settings
    this.#host = host
    this.#nextPurgeMs = performance.now() + Math.random() * settings.purgeEveryMs
  }

  /** The look for due rows that is on its way. */
  get question(): unknown {
    return this.#claiming ?? this.#sharedLook
  }

  /** Resolves after the loop is stopped. */
  async run(): Promise<void> {
    await Promise.all([this.#poll(), this.renew()])
  }

  /** Claims due rows. @returns how many, or undefined if the store was not asked or did not answer. */
  async claimNow(mayOverlook = false): Promise<number | undefined> {
    // A look that began before this call may have missed a row.
    if (this.#claiming !== undefined) await this.#claiming
    this.#claiming ??= this.#claim(mayOverlook).finally(() => {
      this.#claiming = undefined
    })
    return await this.#claiming
  }

  async #poll(): Promise<void> {
    const { store, loop, holder } = this.#host
    const shared = store.dueConsumers && SharedPoll.of(store, this.#settings.pollMs, store.dueConsumers.bind(store))
    while (!loop.signal.aborted) {
      const claimed = await this.claimNow(true)
      if (performance.now() >= this.#nextPurgeMs && !loop.signal.aborted) await this.purgeNow()
      // The shared look shows the start of a pause, but not its end.
      if (this.#host.pause?.isOn() === true) await loop.wake.sleep(withJitter(this.#settings.pollMs))
      else if (shared !== undefined && claimed === 0 && holder.claims().length === 0) await this.#rest(shared)
      else if (!claimed || holder.nextClaim() === undefined) await loop.wake.sleep(withJitter(this.#settings.pollMs))
    }
  }

  /** Sleeps until the loop is woken, or a row or the purge may be due. */
  async #rest(shared: SharedPoll<string>): Promise<void> {
    const { consumer, pollMs } = this.#settings
    do {
      const end = await shared.sleep(this.#host.loop.wake, withJitter(pollMs), consumer)
      if (end === 'notified') return
      this.#sharedLook = end.isDue
      const isDue = await end.isDue
      this.#sharedLook = undefined
      if (isDue) return
      this.#host.storeAnswered?.()
    } while (performance.now() < this.#nextPurgeMs)
  }

  async #claim(mayOverlook: boolean): Promise<number | undefined> {
    const { holder, storeFailed } = this.#host
    const wasPaused = this.#host.pause?.isOn() === true
    const options = wasPaused ? this.#host.pause?.emptyClaim() : holder.nextClaim()
    if (options === undefined) return undefined
    const askedAtMs = performance.now()
    const due = await this.#claimRows({ ...options, mayOverlook })
      .then(async (all) => ({ ...all, claimed: (await this.#host.readable?.(all.claimed)) ?? all.claimed }))
      .catch(storeFailed)
    if (due === undefined) return undefined
    this.#host.storeAnswered?.()
    const isPaused = due.paused === true
    if (isPaused !== wasPaused) this.#host.pause?.set(isPaused)
    holder.addClaimed(due, askedAtMs)
    return wasPaused && !isPaused ? await this.#claim(mayOverlook) : due.claimed.length
  }

  /**
   * A look at all rows takes longer the more there are, so a busy consumer with a backlog first looks at the oldest ones.
   * If those wait for a running message of their key, a look at all that found nothing is only repeated after a poll.
   */
  async #claimRows(options: ClaimDueOptions): Promise<ClaimedDue> {
    const { store, holder } = this.#host
    const isWorking = holder.claims().length > 0
    if (this.#settings.expectsBacklog === true && this.#isBusy) {
      const front = await store.claimDue({ ...options, among: options.limit + FRONT_EXTRA })
      if (front.claimed.length > 0 || front.suspects || front.paused === true) return front
      if (isWorking && performance.now() < this.#foundNothingMs + this.#settings.pollMs) return front
    }
    const all = await store.claimDue(options)
    this.#isBusy = isWorking || all.claimed.length > 0
    if (all.claimed.length === 0) this.#foundNothingMs = performance.now()
    return all
  }

  /** Renews the holder's claims until the loop is stopped. */
  async renew(): Promise<void> {
    const { store, loop, holder, storeFailed } = this.#host
    const { leaseMs } = this.#settings
    const everyMs = leaseMs / 3
    for (let failures = 0; ;) {
      await pause(failures === 0 ? everyMs : lookAgainMs(failures, everyMs), loop.signal)
      if (loop.signal.aborted) return
      const claims = holder.claims()
      try {
        const renewed = new Set(claims.length === 0 ? [] : await store.renew(claims, leaseMs))
        holder.loseClaims(claims.filter((claim) => !renewed.has(claim.id)))
        failures = 0
      } catch (error) {
        failures += 1
        storeFailed(error)
      }
    }
  }

  /** Removes one batch of expired marks. `more`: some are left. */
  async purgeNow(): Promise<'more' | 'ended'> {
    const { store, purged, storeFailed } = this.#host
    const { graceMs, purgeEveryMs, purgeMax } = this.#settings
    try {
      const { removed, after } = await store.purgeMarks({ graceMs, limit: purgeMax, after: this.#purgedUntil })
      this.#purgedUntil = after
      if (removed > 0) purged(removed)
      this.#purgeFailures = 0
      // If marks are left, the next poll goes on with them.
      this.#nextPurgeMs = performance.now() + (after === undefined ? withJitter(purgeEveryMs) : 0)
      return after !== undefined && removed > 0 ? 'more' : 'ended'
    } catch (error) {
      this.#purgeFailures += 1
      const pauseMs = backoffMs(this.#purgeFailures, { minMs: PURGE_AGAIN_MIN_MS, maxMs: purgeEveryMs })
      this.#nextPurgeMs = performance.now() + pauseMs
      storeFailed(error)
      return 'ended'
    }
  }
}

function withJitter(ms: number): number {
  return ms * (0.75 + Math.random() / 2)
}
