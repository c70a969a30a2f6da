/** Wait limit: how long a run waits after its last fault. A slow machine needs longer, so it waits while work gets done. */

/** How long nothing may get done. */
const STALL_MS = 60_000

export class WaitLimit {
  readonly #now: () => number
  readonly #gone = new Set<string>()
  #left: readonly string[] = []
  #answers = 0
  #endsAt = Number.POSITIVE_INFINITY
  #stallsAt = Number.POSITIVE_INFINITY

  /** @param now - A monotonic clock, milliseconds. */
  constructor(now: () => number) {
    this.#now = now
  }

  /** `stalled`: nothing got done for a while. `out of time`: work still got done when the longest wait was over. */
  get state(): 'waiting' | 'stalled' | 'out of time' {
    if (this.#now() < Math.min(this.#endsAt, this.#stallsAt)) return 'waiting'
    return this.#stallsAt <= this.#endsAt ? 'stalled' : 'out of time'
  }

  begin(waitMsMax: number): void {
    this.#endsAt = this.#now() + waitMsMax
    this.#stallsAt = this.#now() + STALL_MS
  }

  /**
   * The length of `left` does not show progress: a finished job leaves a message in its place.
   *
   * @param answers - How many final answers the callers have.
   */
  see(left: readonly string[], answers: number): void {
    if (this.state !== 'waiting') return
    const [still, goneBefore] = [new Set(left), this.#gone.size]
    for (const work of this.#left) if (!still.has(work)) this.#gone.add(work)
    if (this.#gone.size > goneBefore || answers > this.#answers) this.#stallsAt = this.#now() + STALL_MS
    this.#left = left
    this.#answers = answers
  }
}
