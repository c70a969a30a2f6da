/** A quota of a stand-in that is granted anew at the start of each second, as those of Service Bus and SQS are. */
export class Quota {
  perSecond: number = Number.POSITIVE_INFINITY
  /** Requests that were refused. */
  throttled = 0
  readonly #spent = new Map<string, number>()
  #second = 0

  /** The time until the next grant. */
  get waitMs(): number {
    return Math.ceil(1_000 - (performance.now() % 1_000))
  }

  /** Each `name` has the whole quota. */
  hasLeft(name = ''): boolean {
    const second = Math.floor(performance.now() / 1_000)
    if (second !== this.#second) this.#spent.clear()
    this.#second = second
    return (this.#spent.get(name) ?? 0) < this.perSecond
  }

  /** False if the request is throttled. The last request of a second may overdraw it. */
  take(cost: number, name = ''): boolean {
    const isGranted = this.hasLeft(name)
    if (isGranted) this.#spent.set(name, (this.#spent.get(name) ?? 0) + cost)
    else this.throttled += 1
    return isGranted
  }
}
