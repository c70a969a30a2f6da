/**
 * Lock renewal: renews the time for which the broker hides each held delivery from other consumers.
 *
 * A lock is renewed after a third of its time, so a renewal that fails or hangs can be repeated. Instants are monotonic
 * milliseconds.
 *
 * @module
 */

export interface Lock {
  readonly lockMs: number
  /** When the delivery arrived, or its last successful renewal was asked for. */
  lockedAt: number
  /** When the renewal that has no answer yet was asked for. */
  askedAt?: number | undefined
}

export interface LockHolder<Locked extends Lock> {
  held(): Iterable<Locked>
  /** Resolves with those that the broker has refused. After a rejection they are tried again. */
  renew(due: readonly Locked[]): Promise<readonly Locked[]>
  /** Most locks of one `renew`. Default: all that are due. */
  readonly renewMax?: number | undefined
  lose(lost: readonly Locked[]): void
}

const LOOKS_PER_LOCK = 12
/** A broker whose clock differs from ours can report a lock of any length. */
const LOOK_MS = { min: 10, max: 60_000 }

export class LockRenewal<Locked extends Lock> {
  readonly #holder: LockHolder<Locked>
  #timer: NodeJS.Timeout | undefined
  #everyMs = Number.POSITIVE_INFINITY

  constructor(holder: LockHolder<Locked>) {
    this.#holder = holder
  }

  /** Call it for each new lock. */
  watch({ lockMs }: Lock): void {
    if (!Number.isFinite(lockMs)) return
    const everyMs = Math.min(Math.max(Math.floor(lockMs / LOOKS_PER_LOCK), LOOK_MS.min), LOOK_MS.max)
    // A new timer delays the next look, so locks that shrink a little with each delivery must not start one.
    if (everyMs > 0.8 * this.#everyMs) return
    this.stop()
    this.#everyMs = everyMs
    this.#timer = setInterval(() => this.#look(), everyMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#everyMs = Number.POSITIVE_INFINITY
  }

  #look(): void {
    const now = performance.now()
    this.#holder.lose([...this.#holder.held()].filter(({ lockedAt, lockMs }) => now >= lockedAt + lockMs))
    const held = [...this.#holder.held()]
    if (held.length === 0) return this.stop()
    const due = held.filter(
      ({ lockedAt, askedAt, lockMs }) => now >= (askedAt === undefined ? lockedAt + lockMs / 3 : askedAt + lockMs / 4),
    )
    const step = Math.max(1, this.#holder.renewMax ?? due.length)
    for (let at = 0; at < due.length; at += step) void this.#renew(due.slice(at, at + step), now)
  }

  async #renew(due: readonly Locked[], now: number): Promise<void> {
    for (const one of due) one.askedAt = now
    const refused = await this.#holder.renew(due).catch(() => undefined)
    for (const one of due) {
      if (one.askedAt === now || refused !== undefined) one.askedAt = undefined
      if (refused !== undefined) one.lockedAt = Math.max(one.lockedAt, now)
    }
    if (refused !== undefined && refused.length > 0) this.#holder.lose(refused)
  }
}
