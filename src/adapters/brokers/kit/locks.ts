/**
 * Locks: renews the time for which the broker hides each held delivery from other consumers.
 *
 * A lock is renewed after a third of its time, so a failed renewal can be repeated. Instants are monotonic milliseconds.
 *
 * @module
 */

export interface Lock {
  readonly lockMs: number
  /** When the delivery arrived, or its last renewal was asked for. */
  lockedAt: number
  isRenewing: boolean
}

export interface LockHolder<Locked extends Lock> {
  held(): Iterable<Locked>
  /** Resolves with those that the broker has refused. After a rejection they are tried again. */
  renew(due: readonly Locked[]): Promise<readonly Locked[]>
  lose(lost: readonly Locked[]): void
}

const LOOKS_PER_LOCK = 12

export class Locks<Locked extends Lock> {
  readonly #holder: LockHolder<Locked>
  #timer: NodeJS.Timeout | undefined
  #everyMs = Number.POSITIVE_INFINITY

  constructor(holder: LockHolder<Locked>) {
    this.#holder = holder
  }

  /** Call it for each new lock. */
  watch({ lockMs }: Lock): void {
    const everyMs = lockMs / LOOKS_PER_LOCK
    if (everyMs >= this.#everyMs) return
    this.stop()
    this.#everyMs = everyMs
    this.#timer = setInterval(() => void this.#look(), everyMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#everyMs = Number.POSITIVE_INFINITY
  }

  async #look(): Promise<void> {
    const now = performance.now()
    this.#holder.lose([...this.#holder.held()].filter(({ lockedAt, lockMs }) => now >= lockedAt + lockMs))
    const due = [...this.#holder.held()].filter((one) => !one.isRenewing && now >= one.lockedAt + one.lockMs / 3)
    if (due.length === 0) return
    for (const one of due) one.isRenewing = true
    const refused = await this.#holder.renew(due).catch(() => undefined)
    for (const one of due) {
      one.isRenewing = false
      if (refused !== undefined) one.lockedAt = now
    }
    this.#holder.lose(refused ?? [])
  }
}
