/**
 * Exporter: the metrics of one registry. A process may have several `once`, for instance one for each tenant's database. Their
 * counters add up, and a gauge has the highest of their values.
 *
 * @module
 */

import { GAUGES, type GaugeName, hangingHandlers, type Reading } from '../../admin/gauges/gauges.ts'
import { Sampler } from '../../admin/gauges/sampler.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { labelOf, NAMES_MAX, type Sample } from './bounded-counts.ts'
import { Counters, type Family, PREFIX } from './counters.ts'

/** The members of a `Registry` that this package calls. */
export interface PrometheusRegistry {
  registerMetric(metric: never): void
  getSingleMetric(name: string): unknown
}

/** A metric as both clients read it. Their own aggregation of workers registers such objects too. */
interface Metric {
  /** A registry for OpenMetrics removes `_total` from it. */
  name: string
  readonly type: Family['type']
  readonly help: string
  readonly aggregator: 'sum' | 'max'
  get(): Promise<Omit<Metric, 'get' | 'reset'> & { readonly values: Sample[] }>
  reset(): void
}

interface Source {
  readonly sampler: Sampler | undefined
  readonly end: () => void
}

export class Exporter {
  readonly #counters: Counters = new Counters()
  readonly #sources: Map<Engine<unknown>, Source> = new Map()
  readonly #metrics: ReadonlyMap<string, Metric>
  /** The gauges of one scrape share it. */
  #sampling: Promise<readonly Reading[]> | undefined

  constructor() {
    const gauges = Object.entries(GAUGES).map(([name, help]): Family => {
      return { name, help, type: 'gauge', samples: async () => highest(name as GaugeName, await this.#readings()) }
    })
    const families = [...this.#counters.families(), ...gauges]
    this.#metrics = new Map(families.map((family) => [PREFIX + family.name, metricOf(family)]))
  }

  /** Also after `clear` of the registry. */
  registerIn(registry: PrometheusRegistry): void {
    for (const [name, metric] of this.#metrics) {
      if (registry.getSingleMetric(name) === metric) continue
      metric.name = name
      registry.registerMetric(metric as never)
    }
  }

  /** A second call for the same engine replaces the first. @param cacheMs - Without it the database is not read. */
  add(engine: Engine<unknown>, cacheMs: number | undefined): () => void {
    this.#sources.get(engine)?.end()
    const unsubscribe = engine.reporter.events.subscribe((event) => this.#counters.count(event))
    const source: Source = {
      sampler: cacheMs === undefined ? undefined : new Sampler(engine, cacheMs),
      end: () => {
        unsubscribe()
        if (this.#sources.get(engine) === source) this.#sources.delete(engine)
      },
    }
    this.#sources.set(engine, source)
    // Its gauges would keep their last values, and their alerts would never end. Calls after the close still count.
    engine.registry.onClose(() => this.#sources.delete(engine))
    return source.end
  }

  #readings(): Promise<readonly Reading[]> {
    this.#sampling ??= this.#sample().finally(() => {
      this.#sampling = undefined
    })
    return this.#sampling
  }

  async #sample(): Promise<readonly Reading[]> {
    const sampled = await Promise.all([...this.#sources.values()].flatMap(({ sampler }) => sampler?.sample() ?? []))
    return [...sampled.flat(), ...[...this.#sources.keys()].flatMap(hangingHandlers)]
  }
}

function metricOf({ name, type, help, samples }: Family): Metric {
  // Each worker of a cluster reads the same database.
  const aggregator = type === 'gauge' ? 'max' : 'sum'
  const metric: Metric = {
    name: PREFIX + name,
    type,
    help,
    aggregator,
    get: async () => ({ name: metric.name, type, help, aggregator, values: await samples() }),
    // An application that resets its own gauges at each scrape must not erase these counts.
    reset() {},
  }
  return metric
}

/** One sample for each set of labels. If there are too many, the lowest are left out. */
function highest(name: GaugeName, readings: readonly Reading[]): Sample[] {
  const samples = new Map<string, Sample>()
  const own = readings.filter(({ gauge }) => gauge === name)
  for (const reading of own.sort((one, other) => other.value - one.value)) {
    const labels = Object.fromEntries(Object.entries(reading.labels).map(([label, text]) => [label, labelOf(text)]))
    const key = JSON.stringify(labels)
    if (!samples.has(key)) samples.set(key, { labels, value: reading.value })
    if (samples.size === NAMES_MAX) break
  }
  return [...samples.values()]
}
