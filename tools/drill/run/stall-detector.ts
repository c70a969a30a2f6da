/**
 * Stall detector: decides when to give up a run that does not settle.
 *
 * On a busy machine everything is slow, so the detector watches progress and not only time. After the last progress it
 * waits until every lease has expired. If attempts that start after that still fail, further ones would not help. A
 * handler that attempts nothing must be silent for as long, while its processes still answer pings. A plain time limit
 * applies only to a handler that keeps making progress and never finishes.
 *
 * @module
 */

export interface StallOptions {
  /** Attempts may fail for this long after the last progress, because a lease may still be held. Milliseconds. */
  readonly settleMs: number
  /** How often one process takes a step of this name without faults. */
  readonly usual: (step: string) => number
  /** A monotonic clock in milliseconds. Default: performance.now(). */
  readonly clock?: (() => number) | undefined
}

/** Attempts that must fail after the settle time. */
const TRIES = 2
/** A step that is taken this many times more often than usual is a poll. */
const REPEATS = 4
/** The longest time for one delivery, as a multiple of the settle time, which grows with the load of the machine. */
const LAST_RESORT = 20
/** Silence is tolerated this many times longer while a server still owes an answer. */
const OWED = 3
const NEARLY = 0.75

export class StallDetector {
  readonly #options: StallOptions
  readonly #clock: () => number
  readonly #steps = new Map<string, number>()
  #settleMs: number
  #beganAt: number
  #progressAt: number
  #tries = 0
  #held = 0
  #isStalled = false

  constructor(options: StallOptions) {
    this.#options = options
    this.#clock = options.clock ?? (() => performance.now())
    this.#settleMs = options.settleMs
    this.#beganAt = this.#clock()
    this.#progressAt = this.#beganAt
  }

  /** Replaces the settle time, once the usual duration of a run is known. */
  setSettleMs(settleMs: number): void {
    this.#settleMs = settleMs
  }

  /** Starts the next delivery. A run that has stalled stays stalled. */
  begin(): void {
    this.#beganAt = this.#clock()
    this.progress()
  }

  /** Something happened for the first time. */
  progress(): void {
    this.#progressAt = this.#clock()
    this.#tries = 0
    this.#steps.clear()
  }

  /** No failure counts while a fault is being injected, and the end of the fault is progress. */
  async hold<T>(work: Promise<T>): Promise<T> {
    this.#held += 1
    try {
      return await work
    } finally {
      this.#held -= 1
      this.progress()
    }
  }

  /** Stops the clock while the drill itself keeps the handler waiting. */
  async withClockStopped<T>(work: Promise<T>): Promise<T> {
    const from = this.now
    this.#held += 1
    try {
      return await work
    } finally {
      this.#held -= 1
      const waitedMs = this.now - from
      this.#beganAt += waitedMs
      this.#progressAt += waitedMs
    }
  }

  /** An attempt that started at `beganAt` (see `now`) has failed. */
  attemptFailed(beganAt: number): void {
    if (this.#held === 0 && beganAt >= this.#settledAt) this.#tries += 1
    if (this.#tries >= TRIES) this.#isStalled = true
  }

  /** A process, from 1, takes a step that it has taken before. */
  stepRepeated(actor: number, step: string): void {
    if (this.#held > 0 || this.now < this.#settledAt) return
    const times = (this.#steps.get(`${actor} ${step}`) ?? 0) + 1
    this.#steps.set(`${actor} ${step}`, times)
    if (times > REPEATS * Math.max(1, this.#options.usual(step))) this.#isStalled = true
  }

  /**
   * Reports that no bytes have passed since `quietSince`, although every living process has answered a ping. `owed` is
   * true if a server still owes an answer.
   */
  silent(quietSince: number, owed: boolean): void {
    if (this.#held === 0 && this.silentMs(quietSince) >= this.settleMs * (owed ? OWED : 1)) this.#isStalled = true
  }

  /** The time since the last bytes or the last progress. */
  silentMs(quietSince: number): number {
    return this.now - Math.max(quietSince, this.#progressAt)
  }

  giveUp(): void {
    this.#isStalled = true
  }

  /** Whether most of the settle time has passed without progress. */
  get isNearlyStalled(): boolean {
    return this.#held === 0 && this.now - this.#progressAt >= NEARLY * this.#settleMs
  }

  /** Once true, it stays true. */
  get isStalled(): boolean {
    if (this.now - this.#beganAt >= LAST_RESORT * this.#settleMs) this.#isStalled = true
    return this.#isStalled
  }

  get now(): number {
    return this.#clock()
  }

  get settleMs(): number {
    return this.#settleMs
  }

  get #settledAt(): number {
    return this.#progressAt + this.#settleMs
  }
}
