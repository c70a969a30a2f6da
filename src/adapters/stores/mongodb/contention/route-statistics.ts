/**
 * Route statistics: what this process has learned about its routes. Pure.
 *
 * @module
 */

/** Entries of one map. */
const ROUTES_MAX = 10_000
/** A count and not a time, so that about one request in fifty is lost at any speed, and a rare loss hardly slows a busy route. */
export const SINGLES_PER_LOSS = 50
const SINGLES_MAX = 500

export class RouteStatistics {
  /** By collection and route: whether the route changes the collection after reading it. */
  readonly #changes: Map<string, boolean> = new Map()
  readonly #changedAfterRead: Map<string, true> = new Map()
  /** By route: so many more requests run one at a time. */
  readonly #singles: Map<string, number> = new Map()

  /** True for an unknown pair, so that the first requests of a process wait too. */
  locksReads(route: string, collection: string): boolean {
    return this.#changes.get(pairOf(route, collection)) !== false
  }

  /** Whether some route would lose its request if a writer of the collection took no turn. */
  isChangedAfterRead(collection: string): boolean {
    return this.#changedAfterRead.has(collection)
  }

  changedAfterRead(route: string, collection: string): void {
    remember(this.#changes, pairOf(route, collection), true)
    remember(this.#changedAfterRead, collection, true)
  }

  /** Only a commit shows that the route does not write: a refusal has usually left the handler early. */
  committedAfterRead(route: string, collection: string): void {
    const pair = pairOf(route, collection)
    if (!this.#changes.has(pair)) remember(this.#changes, pair, false)
  }

  /** Waiting could not save a request of the route. */
  lost(route: string): void {
    remember(this.#singles, route, Math.min((this.#singles.get(route) ?? 0) + SINGLES_PER_LOSS, SINGLES_MAX))
  }

  /** Whether the next request of the route runs singly. */
  takeSingle(route: string): boolean {
    const left = this.#singles.get(route) ?? 0
    if (left > 0) this.#singles.set(route, left - 1)
    return left > 0
  }
}

function pairOf(route: string, collection: string): string {
  return `${collection}\0${route}`
}

function remember<T>(map: Map<string, T>, key: string, value: T): void {
  if (map.size >= ROUTES_MAX) map.clear()
  map.set(key, value)
}
