/**
 * Row claims: the claims of one consumer on waiting rows. It decides what the poller asks for, puts the claimed rows into the
 * local queue, and gives back those that will not run here.
 *
 * @module
 */

import type { ClaimDueOptions, ClaimedDue, WaitingClaim } from '../../../contracts/store/inbox/inbox-store.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { type Envelope, envelopeOfClaimed } from '../message/envelope.ts'
import type { ConsumerHost } from '../options.ts'
import type { ConsumerSettings } from '../settings.ts'
import type { LocalQueue } from './local-queue.ts'
import type { ClaimHolder, PollerHost } from './poller.ts'
import { Prefetch, type PrefetchHost } from './prefetch.ts'

/** The dispatcher. */
interface RowClaimsHost extends Omit<PrefetchHost, 'release'> {
  readonly readable: NonNullable<PollerHost['readable']>
  /** The slots in use; undefined while no row may be claimed. */
  readonly running: () => number | undefined
  /** `suspects`: the store has due rows whose owner vanished. */
  readonly claimed: (suspects: boolean) => void
}

export class RowClaims<Tx> implements ClaimHolder {
  readonly owner: string = randomUUID()
  /** Only a listener has it. */
  readonly prefetch: Prefetch | undefined
  readonly #settings: ConsumerSettings<Tx>
  readonly #store: ConsumerHost<Tx>['store']
  readonly #queue: LocalQueue
  readonly #host: RowClaimsHost

  constructor(
    settings: ConsumerSettings<Tx>,
    { store, traits }: ConsumerHost<Tx>,
    queue: LocalQueue,
    host: RowClaimsHost,
  ) {
    this.#settings = settings
    this.#store = store
    this.#queue = queue
    this.#host = host
    // On a store that asks first, each row of a claim costs its own requests, so only batches gain from it.
    if (settings.expectsBacklog === true && (settings.batch !== undefined || traits?.asksFirst !== true)) {
      this.prefetch = new Prefetch(settings, queue, { ...host, release: (claims) => store.release(claims, 0) })
    }
  }

  nextClaim(): ClaimDueOptions | undefined {
    const running = this.#host.running()
    if (running === undefined) return undefined
    const limit = Math.max(0, this.#settings.concurrency - (this.prefetch ?? this.#queue).claimCount)
    const prefetch = this.prefetch?.request(running)
    if (limit === 0 && prefetch === undefined) return undefined
    const held = [...this.claims(), ...(this.prefetch?.returning ?? [])].map(({ id }) => id)
    return { ...this.#filter(), limit, held, ...(this.prefetch && { checks: true, prefetch }) }
  }

  emptyClaim(): ClaimDueOptions {
    return { ...this.#filter(), limit: 0 }
  }

  addClaimed({ claimed, suspects }: ClaimedDue, askedAtMs: number): void {
    const heldUntilMs = askedAtMs + this.#settings.leaseMs / 2
    for (const row of claimed) this.#queue.add(envelopeOfClaimed(row, this.#settings, heldUntilMs))
    const claim = claimed[0]?.claim
    if (claim?.uncounted === true) this.prefetch?.watch(claim.owner, claimed.length)
    if (claim === undefined) this.prefetch?.foundNothing()
    this.#host.claimed(suspects)
  }

  claims(): readonly WaitingClaim[] {
    return this.#queue.claims()
  }

  loseClaims(claims: readonly WaitingClaim[]): void {
    this.#queue.loseClaims(claims)
  }

  /** Undefined if the store has no suspect. @throws The errors of the store. */
  async claimSuspect(): Promise<Envelope | undefined> {
    const claimed = await this.#store.claimSuspect(this.#filter())
    const row = claimed && (await this.#host.readable([claimed]))[0]
    return row && envelopeOfClaimed(row, this.#settings)
  }

  /** The last try at a stop. It includes the claims that were on their way back. @throws The errors of the store. */
  async release(claims: readonly WaitingClaim[]): Promise<void> {
    const all = [...claims, ...(this.prefetch?.returning ?? [])]
    this.prefetch?.returning.clear()
    if (all.length > 0) await this.#store.release(all, 0)
  }

  #filter(): Omit<ClaimDueOptions, 'limit'> {
    const { consumer, leaseMs, types, stopKeyOnWaiting: headsOnly } = this.#settings
    return { consumer, owner: this.owner, leaseMs, types, headsOnly, except: this.#queue.startedIds() }
  }
}
