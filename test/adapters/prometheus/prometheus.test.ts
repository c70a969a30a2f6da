/** The entry point on the real prom-client. The events are put into the stream directly; ./warnings.heavy.test.ts has a real shop. */
import successor from '@prometheus-io/client'
import promClient, { AggregatorRegistry, Histogram, Registry } from 'prom-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { NAMES_MAX } from '../../../src/adapters/prometheus/bounded-counts.ts'
import { type PrometheusOptions, prometheus } from '../../../src/adapters/prometheus/index.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { UNTIL } from '../../support/scenes/list.ts'
import { above, scrape } from '../../support/scenes/scrape.ts'

function exported(registry = new Registry(), options: PrometheusOptions = { readsDatabase: false }) {
  const once = createOnce({ store: memory(), quiet: true })
  return { once, registry, stop: prometheus(once, registry, options), events: engineOf('test', once).reporter.events }
}

test('each event counts in the metric of its part, and steps in none', async () => {
  const { registry, events } = exported()
  events.emit('route.replayed', 'POST /orders', { id: 'secret', identity: { key: 'secret' } })
  events.emit('chunk.succeeded', 'import', { count: 500 })
  events.emit('job.takenOver', 'pay')
  events.emit('effect.inDoubt', 'charge')
  events.emit('schedule.skipped', 'nightly', { count: 2 })
  events.emit('relay.published', 'paid', { count: 3, durationMs: 500 })
  events.emit('consumer.duplicate', 'billing', { redelivered: true, type: 'secret' })
  events.emit('consumer.applied', 'billing', { count: 4 })
  events.emit('purge.removed', 'inbox', { count: 5 })
  events.emit('act.done', 'resolve')
  events.emit('warning.raised', 'no-worker', { count: 6 })
  events.emit('warning.recovered', 'recovered')
  events.emit('step.failed', 'secret')
  const scraped = Object.entries(await scrape(registry))
  expect(Object.fromEntries(scraped.filter(([series, value]) => value > 0 && !series.includes('_bucket')))).toEqual({
    'operations_total{part="route",name="POST /orders",result="replayed"}': 1,
    'operations_total{part="chunk",name="import",result="succeeded"}': 1,
    'takeovers_total{name="pay"}': 1,
    'calls_total{effect="charge",result="inDoubt"}': 1,
    'ticks_total{name="nightly",result="skipped"}': 2,
    'published_total{topic="paid",result="published"}': 3,
    confirm_duration_seconds_count: 3,
    confirm_duration_seconds_sum: 1.5,
    'consumed_total{consumer="billing",result="duplicate",redelivered="true"}': 1,
    'consumed_total{consumer="billing",result="applied",redelivered="false"}': 4,
    'purged_total{table="inbox"}': 5,
    'acts_total{act="resolve",result="done"}': 1,
    'warnings_total{code="no-worker"}': 6,
  })
  expect(await registry.metrics()).not.toContain('secret')
})

test('the counters of alerts exist before their first increase', async () => {
  const { registry, events } = exported()
  events.emit('route.succeeded', 'POST /orders')
  events.emit('consumer.applied', 'billing')
  expect(await scrape(registry)).toMatchObject({
    'operations_total{part="route",name="POST /orders",result="mismatch"}': 0,
    'consumed_total{consumer="billing",result="mismatch",redelivered="false"}': 0,
    'warnings_total{code="route-timed-out"}': 0,
  })
})

test("a histogram has the values that the client's own would have", async () => {
  const { registry, events } = exported()
  const durations = [0, 2, 2.5, 50, 999, 1_000, 700_000]
  for (const durationMs of durations) events.emit('effect.succeeded', 'charge', { durationMs })
  const name = 'effectively_once_call_duration_seconds'
  const ours = (await registry.getSingleMetric(name)?.get())?.values ?? []
  const buckets = ours.map(({ labels }) => labels['le']).filter((le) => typeof le === 'number')
  const theirs = new Histogram({ name, help: name, labelNames: ['effect'], buckets, registers: [] })
  for (const ms of durations) theirs.observe({ effect: 'charge' }, ms / 1_000)
  expect(ours).toEqual((await theirs.get()).values.map((value) => ({ ...value, exemplar: undefined })))
})

test('ever new names add no series, lose no count and hide no other part', async () => {
  const { registry, events } = exported()
  const emit = (from: number, to: number) => {
    for (let n = from; n < to; n += 1) {
      for (const event of ['job.failed', 'relay.published', 'effect.failed', 'consumer.applied'] as const) {
        events.emit(event, `name-${n}`, { type: `type-${n}` })
      }
    }
  }
  emit(0, NAMES_MAX + 1)
  const series = Object.keys(await scrape(registry))
  emit(NAMES_MAX + 1, 2_000)
  expect(Object.keys(await scrape(registry))).toEqual(series)
  events.emit('route.failed', 'POST /orders')
  expect(above(await scrape(registry), 'operations_total')).toMatchObject({
    'job (other) failed': 2_000 - NAMES_MAX,
    'route POST /orders failed': 1,
  })
})

test('names that are the same label share one series', async () => {
  const { registry, events } = exported()
  const long = 'a'.repeat(200)
  for (const name of [`${long}1`, `${long}2`, '\ud800', '\ud801']) events.emit('relay.published', name)
  expect(above(await scrape(registry), 'published_total')).toEqual({ [`${long} published`]: 2, '\ufffd published': 2 })
})

test('the module stands for its default registry, also after a clear', async () => {
  const { once, events } = exported()
  onTestFinished(() => promClient.register.clear())
  prometheus(once, promClient)
  promClient.register.clear()
  onTestFinished(prometheus(once, promClient))
  events.emit('job.takenOver', 'pay')
  promClient.register.resetMetrics()
  expect(above(await scrape(promClient.register), 'takeovers_total')).toEqual({ pay: 1 })
})

test('@prometheus-io/client gives the same scrape as prom-client, from the module and from a registry', async () => {
  const { once, registry, events } = exported()
  const own = new successor.Registry()
  onTestFinished(() => successor.register.clear())
  for (const client of [successor, own]) onTestFinished(prometheus(once, client, { readsDatabase: false }))
  events.emit('job.takenOver', 'pay')
  events.emit('relay.published', 'paid', { count: 3, durationMs: 500 })
  const expected = await scrape(registry)
  expect(expected).toMatchObject({ 'takeovers_total{name="pay"}': 1, confirm_duration_seconds_sum: 1.5 })
  expect([await scrape(successor.register), await scrape(own)]).toEqual([expected, expected])
})

test('OpenMetrics and default labels give the same names at each scrape', async () => {
  const registry = new Registry()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never)
  registry.setDefaultLabels({ app: 'shop' })
  const { once, events } = exported(registry)
  events.emit('job.takenOver', 'pay')
  await registry.metrics()
  prometheus(once, registry)
  expect(await registry.metrics()).toContain(
    '# TYPE effectively_once_takeovers counter\neffectively_once_takeovers_total{name="pay",app="shop"} 1',
  )
})

test('counters add up and gauges show the highest value, in one registry and in a cluster', async () => {
  const shared = new Registry()
  const all = [exported(shared, { cacheMs: 0 }), exported(shared, { cacheMs: 0 })]
  const workers = all.map(({ once }) => {
    const own = new Registry()
    prometheus(once, own)
    return own
  })
  for (const { once, events } of all) {
    events.emit('job.takenOver', 'pay')
    const { store } = engineOf('test', once)
    store.operations.overdueMs = async () => (once === all[0]?.once ? 3_000 : 2_000)
  }
  const expected = { 'takeovers_total{name="pay"}': 2, 'purge_lag_seconds{table="operation"}': 3 }
  await vi.waitFor(async () => {
    const cluster = AggregatorRegistry.aggregate(await Promise.all(workers.map((own) => own.getMetricsAsJSON())))
    expect(await scrape(cluster)).toMatchObject(expected)
    expect(await scrape(shared)).toMatchObject(expected)
  }, UNTIL)
  all[0]?.stop()
  all[0]?.events.emit('job.takenOver', 'pay')
  const rest = { ...expected, 'purge_lag_seconds{table="operation"}': 2 }
  await vi.waitFor(async () => expect(await scrape(shared)).toMatchObject(rest), UNTIL)
})

test('a closed once has no gauges, and keeps its counts', async () => {
  const { once, registry, events } = exported(new Registry(), { cacheMs: 0 })
  engineOf('test', once).store.operations.overdueMs = async () => 3_000
  events.emit('job.takenOver', 'pay')
  const lag = 'purge_lag_seconds{table="operation"}'
  await vi.waitFor(async () => expect((await scrape(registry))[lag]).toBe(3), UNTIL)
  await once.close()
  const scraped = await scrape(registry)
  expect([scraped[lag], scraped['takeovers_total{name="pay"}']]).toEqual([undefined, 1])
})

test('wrong arguments are refused by name', () => {
  const { once, registry } = exported()
  expect(() => prometheus({} as never, registry)).toThrow('prometheus takes the object from createOnce()')
  expect(() => prometheus(once, undefined as never)).toThrow('prometheus takes the module prom-client')
  expect(() => prometheus(once, registry, { cacheMs: -1 })).toThrow('cacheMs')
})
