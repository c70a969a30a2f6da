/**
 * Bounded counts: counts and durations by name, for a bounded number of names.
 *
 * The client's own counters hash an object of labels at each call, and its histograms cannot take counts in bulk. So events are
 * counted here, and become samples at a scrape.
 *
 * @module
 */

/** One line of a scrape, in the shape that the client's metrics return. */
export interface Sample {
  /** Default: the name of the metric. */
  readonly metricName?: string
  readonly labels: Readonly<Record<string, string | number>>
  readonly value: number
}

/** Further names share one label. */
export const NAMES_MAX = 200
const OTHER_NAMES = '(other)'
const NAME_CHARS_MAX = 200
const BUCKET_SECONDS: readonly number[] = [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60, 600]

/** Two names that differ only in a lone surrogate would be one label in UTF-8, and Prometheus refuses a repeated series. */
export function labelOf(name: string): string {
  return name.slice(0, NAME_CHARS_MAX).toWellFormed()
}

export class Durations {
  /** Not cumulative. The last one takes all that are longer than the last bound. */
  readonly #buckets: Float64Array = new Float64Array(BUCKET_SECONDS.length + 1)
  #sumSeconds = 0

  add(ms: number, times = 1): void {
    const seconds = ms / 1_000
    let index = 0
    while (index < BUCKET_SECONDS.length && seconds > (BUCKET_SECONDS[index] as number)) index += 1
    this.#buckets[index] = (this.#buckets[index] as number) + times
    this.#sumSeconds += seconds * times
  }

  samples(metric: string, labels: Sample['labels']): Sample[] {
    let count = 0
    const buckets = [...this.#buckets].map((inBucket, index) => {
      count += inBucket
      return {
        metricName: `${metric}_bucket`,
        labels: { ...labels, le: BUCKET_SECONDS[index] ?? '+Inf' },
        value: count,
      }
    })
    return [
      ...buckets,
      { metricName: `${metric}_sum`, labels, value: this.#sumSeconds },
      { metricName: `${metric}_count`, labels, value: count },
    ]
  }
}

export interface Row {
  /** By result. */
  readonly counts: Map<string, number>
  durations: Durations | undefined
}

export class BoundedCounts {
  readonly rows: Map<string, Row> = new Map()
  readonly #zeros: readonly string[]
  readonly #namesMax: number

  /** @param zeros - Results that each name starts with, because `increase` does not see the first value of a series. */
  constructor(zeros: readonly string[] = [], namesMax: number = NAMES_MAX) {
    this.#zeros = zeros
    this.#namesMax = namesMax
  }

  add(name: string, result: string, count: number, durationMs?: number): void {
    const row = this.rows.get(name) ?? this.#rowOf(labelOf(name))
    row.counts.set(result, (row.counts.get(result) ?? 0) + count)
    if (durationMs === undefined) return
    row.durations ??= new Durations()
    row.durations.add(durationMs)
  }

  #rowOf(label: string): Row {
    const key = this.rows.has(label) || this.rows.size < this.#namesMax ? label : OTHER_NAMES
    let row = this.rows.get(key)
    if (row === undefined) {
      row = { counts: new Map(this.#zeros.map((result) => [result, 0])), durations: undefined }
      this.rows.set(key, row)
    }
    return row
  }
}
