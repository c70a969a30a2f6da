/**
 * Stalls: partitions with lag whose offset does not move. The sum of all lags hides them, because the other partitions go on. Pure.
 *
 * @module
 */

export interface Offsets {
  readonly part: string
  /** Of the group. Negative before its first commit. */
  readonly offset: number
  readonly low: number
  readonly high: number
}

export const lagOf = ({ offset, low, high }: Offsets): number => Math.max(0, high - Math.max(low, offset))

export class Stalls {
  #standing: Map<string, { readonly offset: number; readonly sinceMs: number }> = new Map()

  /** Compares the offsets with those of the previous call. */
  longestMs(all: readonly Offsets[], nowMs: number): number {
    const before = this.#standing
    this.#standing = new Map()
    let longestMs = 0
    for (const { part, offset } of all.filter((one) => lagOf(one) > 0)) {
      const known = before.get(part)
      const sinceMs = known?.offset === offset ? known.sinceMs : nowMs
      this.#standing.set(part, { offset, sinceMs })
      longestMs = Math.max(longestMs, Math.round(nowMs - sinceMs))
    }
    return longestMs
  }
}
