/**
 * Due: fetches waiting messages when their time has come, keeps the claims on them alive, and removes old marks.
 *
 * A claim is committed and counted before anything of the message runs (I15). A row that somebody works on is not due:
 * its claim lasts until its owner settles it, gives it back, or vanishes for longer than the lease (B77).
 *
 * @module
 */

import type {
  ClaimDueOptions,
  ClaimedDue,
  ClaimedWaiting,
  InboxStore,
  WaitingClaim,
} from '../../contracts/store/inbox.ts'
import { backoffMs, lookAgainMs, pause } from '../../shared/waiting.ts'
import { Wake } from '../../shared/wake.ts'
import { type Envelope, type EnvelopeSettings, envelopeOfClaimed } from './envelope.ts'

/** A purge that failed is repeated after so long, then less and less often: nothing depends on it. */
const PURGE_AGAIN_MIN_MS = 1_000

/** Rows that a quick look reads in addition to those that it wants: other processes may be claiming the first ones. */
const FRONT_EXTRA = 16

export interface DueSettings {
  readonly consumer: string
  readonly leaseMs: number
  readonly pollMs: number
  /** Types that have a handler; undefined = all. */
  readonly types: readonly string[] | undefined
  /** Only the earliest waiting message of a key may run. */
  readonly headsOnly: boolean
  /** Every message of this consumer is a waiting row, so there may be very many. */
  readonly expectsBacklog?: boolean
  /** How long marks stay after their retention, so that a late repeat is told as expired. */
  readonly graceMs: number
  readonly purgeEveryMs: number
  readonly purgeMax: number
}

export interface DueHost extends DueSettings {
  readonly owner: string
  readonly item: EnvelopeSettings
  /** Most claims to hold at once now; 0 = do not look. */
  readonly room: () => number
  /** Marks that are in hand. */
  readonly except: () => readonly string[]
  readonly take: (items: readonly Envelope[]) => void
  /** There are due rows whose consumer vanished: to be claimed one by one, each when it runs alone. */
  readonly suspects: () => void
  readonly purged: (count: number) => void
  readonly failed: (error: unknown) => void
}

export class Due {
  readonly #store: Pick<InboxStore<never>, 'claimDue' | 'claimSuspect' | 'renew' | 'purgeMarks'>
  readonly #host: DueHost
  readonly #stopping = new AbortController()
  /** Items whose claim is ours, by mark. */
  readonly #held = new Map<string, Envelope>()
  readonly #wake = new Wake()
  #looking: Promise<number | undefined> | undefined
  #loops: Promise<unknown> = Promise.resolve()
  #nextPurgeMs: number
  #purgeFailures = 0
  #isBusy = false
  /** When a look at all rows last found nothing, by the monotonic clock. */
  #foundNothingMs = Number.NEGATIVE_INFINITY

  constructor(store: Pick<InboxStore<never>, 'claimDue' | 'claimSuspect' | 'renew' | 'purgeMarks'>, host: DueHost) {
    this.#store = store
    this.#host = host
    this.#nextPurgeMs = performance.now() + Math.random() * host.purgeEveryMs
  }

  start(): void {
    this.#loops = Promise.all([this.#look(), this.#renew()])
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#wake.ring()
    await this.#loops
  }

  /** Looks soon instead of at the next poll. */
  wake(): void {
    this.#wake.ring()
  }

  /** The item's claim is renewed until it is let go. */
  hold(item: Envelope): void {
    if (item.claim !== undefined) this.#held.set(item.mark.id, item)
  }

  letGo(item: Envelope): void {
    if (this.#held.get(item.mark.id) === item) this.#held.delete(item.mark.id)
  }

  /** Claims the next row whose consumer vanished; undefined = there is none, or the store cannot be asked. */
  async suspect(): Promise<Envelope | undefined> {
    const { consumer, owner, leaseMs, types, headsOnly } = this.#host
    try {
      const except = this.#host.except()
      const claimed = await this.#store.claimSuspect({ consumer, owner, leaseMs, types, headsOnly, except })
      if (claimed === undefined) return undefined
      const item = envelopeOfClaimed(claimed, this.#host.item)
      this.hold(item)
      return item
    } catch (error) {
      this.#host.failed(error)
      return undefined
    }
  }

  /**
   * Claims what is due; returns how many, or undefined when the store was not asked or did not answer. A look that began
   * before this call may have missed something.
   */
  async now(): Promise<number | undefined> {
    if (this.#looking !== undefined) await this.#looking
    this.#looking ??= this.#claim().finally(() => {
      this.#looking = undefined
    })
    return await this.#looking
  }

  async #look(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const claimed = await this.now()
      await this.#purge()
      if (claimed !== undefined && claimed > 0 && this.#roomLeft() > 0) continue
      await this.#wake.sleep(this.#host.pollMs * (0.75 + Math.random() / 2))
    }
  }

  #roomLeft(): number {
    return this.#host.room() - this.#held.size
  }

  async #claim(): Promise<number | undefined> {
    const limit = this.#roomLeft()
    if (limit <= 0 || this.#stopping.signal.aborted) return undefined
    const { consumer, owner, leaseMs, types, headsOnly } = this.#host
    let claimed: readonly ClaimedWaiting[]
    try {
      const except = this.#host.except()
      const due = await this.#claimRows({ consumer, owner, limit, leaseMs, types, headsOnly, except })
      claimed = due.claimed
      if (due.suspects) this.#host.suspects()
    } catch (error) {
      this.#host.failed(error)
      return undefined
    }
    const items = claimed.map((row) => envelopeOfClaimed(row, this.#host.item))
    for (const item of items) this.hold(item)
    if (items.length > 0) this.#host.take(items)
    return items.length
  }

  /**
   * A look at all rows takes longer the more there are, so a busy consumer with a backlog first looks at the oldest ones.
   * If those wait for a running message of their key, a look at all that found nothing is only repeated after a poll.
   */
  async #claimRows(options: ClaimDueOptions): Promise<ClaimedDue> {
    const isWorking = this.#held.size > 0
    if (this.#host.expectsBacklog === true && this.#isBusy) {
      const front = await this.#store.claimDue({ ...options, among: options.limit + FRONT_EXTRA })
      if (front.claimed.length > 0 || front.suspects) return front
      if (isWorking && performance.now() < this.#foundNothingMs + this.#host.pollMs) return front
    }
    const all = await this.#store.claimDue(options)
    this.#isBusy = isWorking || all.claimed.length > 0
    if (all.claimed.length === 0) this.#foundNothingMs = performance.now()
    return all
  }

  async #renew(): Promise<void> {
    const { signal } = this.#stopping
    const everyMs = this.#host.leaseMs / 3
    let failures = 0
    while (!signal.aborted) {
      await pause(failures === 0 ? everyMs : lookAgainMs(failures, everyMs), signal)
      const items = [...this.#held.values()]
      const claims = items.flatMap((item): WaitingClaim[] => (item.claim === undefined ? [] : [item.claim]))
      if (signal.aborted) return
      if (claims.length === 0) {
        failures = 0
        continue
      }
      try {
        const ours = new Set(await this.#store.renew(claims, this.#host.leaseMs))
        failures = 0
        for (const item of items) {
          // Taken over, or settled while the question was on its way: what runs is told at its end, what has not
          // started must not start.
          if (!ours.has(item.mark.id) && this.#held.get(item.mark.id) === item) item.claimLost = true
        }
      } catch (error) {
        failures += 1
        this.#host.failed(error)
      }
    }
  }

  async #purge(): Promise<void> {
    const { graceMs, purgeEveryMs, purgeMax } = this.#host
    if (performance.now() < this.#nextPurgeMs || this.#stopping.signal.aborted) return
    this.#nextPurgeMs = performance.now() + purgeEveryMs * (0.75 + Math.random() / 2)
    try {
      const { removed, after } = await this.#store.purgeMarks({ graceMs, limit: purgeMax })
      if (removed > 0) this.#host.purged(removed)
      this.#purgeFailures = 0
      // There is more, and the next look may go on at once.
      if (after !== undefined) this.#nextPurgeMs = performance.now()
    } catch (error) {
      this.#purgeFailures += 1
      const pauseMs = backoffMs(this.#purgeFailures, { minMs: PURGE_AGAIN_MIN_MS, maxMs: purgeEveryMs })
      this.#nextPurgeMs = performance.now() + pauseMs
      this.#host.failed(error)
    }
  }
}
