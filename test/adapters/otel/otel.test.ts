import { randomUUID } from 'node:crypto'
import * as api from '@opentelemetry/api'
import { SimpleSpanProcessor, type SpanProcessor } from '@opentelemetry/sdk-trace'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import { SERIES_MAX } from '../../../src/adapters/otel/metrics.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { TRACED_HEADERS_BYTES_MAX, TRACED_PAYLOAD_BYTES_MAX } from '../../../src/domain/outbox/trace-headers.ts'
import { createOnce, type Message, type OnceOptions, unprocessable, type Warning } from '../../../src/index.ts'
import { loopWrappers } from '../../../src/shared/detach-async-context.ts'
import { Watchdog } from '../../../src/shared/watchdog/slow-work-watchdog.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { withWatches } from '../../support/watches.ts'
import { activeTrace, inRequest, pathOf, running, type Sdk, startSdk, tracedOnce, traceOf } from './sdk.ts'
import { storedClaims } from './stored-claims.ts'

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736'
const PARENT = `00-${TRACE}-00f067aa0ba902b7-01`
const fresh = () => ({ scope: 'shop', key: randomUUID(), payload: null })

describe('in memory', () => storedClaims(memory))

/** Sends one order with MARKER in its tenant, key and payload from a route through a job to a consumer. */
async function placeOrder(options: Partial<OnceOptions<MemoryTx>> = {}): Promise<Sdk> {
  const sdk = startSdk()
  const once = tracedOnce(memory(), options)
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['order.paid'] })
  const pay = once.define('order.pay', {
    async handler(op, payload: string) {
      await op.effect('charge', { request: payload, call: () => payload, delivery: 'keyed' })
      const message = { topic: 'order.paid', payload, orderingKey: 'MARKER-order', correlationId: 'MARKER-talk' }
      await op.transaction('book', ({ outbox }) => outbox.add(message))
    },
  })
  const route = idempotency(once, { scope: () => 'MARKER-tenant', operation: 'POST /orders' }, async (_, { tx }) => {
    await pay.startIn(tx, { scope: 'MARKER-tenant', key: 'MARKER-job', payload: 'MARKER' })
    return new Response('MARKER', { status: 201 })
  })
  const request = { method: 'POST', headers: { 'idempotency-key': 'MARKER-key-0123456789' }, body: 'MARKER' }
  await inRequest(() => route(new Request('http://shop.test/orders?MARKER', request)))
  await running(once.worker({ kinds: [pay] }))
  await running(once.relay({ broker }))
  await running(once.consumer({ name: 'billing', source: broker.source('billing'), handle() {} }))
  const last = ['job order.pay', 'send order.paid', 'process billing']
  await eventually('the order is done', () => last.every((name) => sdk.named(name).length > 0))
  return sdk
}

test('one order is one trace with the names of the conventions, and no key or payload is in it', async () => {
  const sdk = await placeOrder()
  const path = (name: string) => pathOf(sdk.spans(), sdk.named(name)[0])
  const job = ['request', 'route POST /orders', 'job order.pay']
  expect(path('effect charge')).toEqual([...job, 'effect charge'])
  expect(path('send order.paid')).toEqual([...job, 'step book', 'send order.paid'])
  expect(path('process billing')).toEqual([...job, 'step book', 'process billing'])
  expect(new Set(sdk.spans().map(traceOf)).size).toBe(1)
  const [processed] = sdk.named('process billing')
  expect(processed).toMatchObject({
    kind: api.SpanKind.CONSUMER,
    status: { code: api.SpanStatusCode.UNSET },
    links: [{ context: { spanId: sdk.named('step book')[0]?.spanContext().spanId } }],
    attributes: {
      'messaging.system': 'memory',
      'messaging.destination.name': 'billing',
      'messaging.operation.type': 'process',
      'messaging.consumer.group.name': 'billing',
      'messaging.message.id': sdk.named('send order.paid')[0]?.attributes['messaging.message.id'],
      'effectively_once.result': 'applied',
    },
  })
  for (const metric of ['sent.messages', 'consumed.messages', 'operation.duration']) {
    expect(await sdk.points(`messaging.client.${metric}`)).toMatchObject([
      { count: 1, attributes: { 'messaging.system': 'memory' } },
    ])
  }
  expect(await sdk.points('messaging.process.duration')).toMatchObject([{ count: 1 }])
  const events = await sdk.points('effectively_once.events')
  const attributes = { 'effectively_once.part': 'job', 'effectively_once.name': 'order.pay' }
  const succeeded = { attributes: { ...attributes, 'effectively_once.result': 'succeeded' }, count: 1 }
  expect(events).toContainEqual(succeeded)
  expect(await sdk.points('effectively_once.duration')).toContainEqual(succeeded)
  const spans = sdk.spans().map((span) => [span.name, span.attributes, span.status, span.events])
  expect(JSON.stringify([spans, events])).not.toContain('MARKER')
})

test('with identify, spans have keys and the correlation id, and metrics still have neither', async () => {
  const sdk = await placeOrder({ identify: true })
  expect(sdk.named('route POST /orders')[0]?.attributes['effectively_once.key']).toBe('MARKER-key-0123456789')
  expect(sdk.named('job order.pay')[0]?.attributes['effectively_once.key']).toBe('MARKER-job')
  expect(sdk.named('process billing')[0]?.attributes).toMatchObject({
    'effectively_once.key': 'MARKER-order',
    'messaging.message.conversation_id': 'MARKER-talk',
  })
  expect(JSON.stringify(await sdk.points('effectively_once.events'))).not.toContain('MARKER')
})

test('a failure has error.type, and never the message of its error', async () => {
  const sdk = startSdk()
  const handle = () => Promise.reject(unprocessable('MARKER'))
  await tracedOnce(memory()).inbox({ name: 'billing', handle }).receive({ id: 'm-1', body: {} })
  const [span] = sdk.named('process billing')
  expect(span?.status).toEqual({ code: api.SpanStatusCode.ERROR })
  expect(span?.attributes['error.type']).toBe('refused')
  expect(await sdk.points('messaging.process.duration')).toMatchObject([{ attributes: { 'error.type': 'refused' } }])
})

test('a batch links to its messages, and belongs to none of their traces', async () => {
  const sdk = startSdk()
  const traces = ['a', 'b', 'c'].map((digit) => digit.repeat(32))
  const messages = traces.map((id) => ({ id, body: {}, headers: { traceparent: PARENT.replace(TRACE, id) } }))
  await tracedOnce(memory())
    .inbox({ name: 'billing', handleBatch() {} })
    .receiveAll(messages)
  const [span] = sdk.named('process billing')
  expect(span?.links.map(({ context }) => context.traceId)).toEqual(traces)
  expect(span?.parentSpanContext).toBeUndefined()
  expect(span?.attributes['messaging.batch.message_count']).toBe(3)
  expect(await sdk.points('messaging.client.consumed.messages')).toMatchObject([{ count: 3 }])
})

test('once.inbox continues the trace of a message, also after it has waited, and reports each end', async () => {
  const sdk = startSdk()
  const store = memory()
  const once = tracedOnce(store)
  const events: string[] = []
  once.subscribe(({ event, id }) => id === 'm-1' && events.push(event))
  const traces: unknown[] = []
  const inbox = once.inbox({
    name: 'billing',
    whenFailed: 'store',
    eager: true,
    backoff: { minMs: 3_600_000, maxMs: 3_600_000 },
    handle() {
      if (traces.push(activeTrace()) === 1) throw new Error('not yet')
    },
  })
  const message = { id: 'm-1', body: {}, headers: { traceparent: PARENT } }
  expect(await inbox.receive(message)).toMatchObject({ outcome: 'waiting' })
  store.database.advance(7_200_000)
  await inbox.drain()
  await inbox.receive(message)
  expect(traces).toEqual([TRACE, TRACE])
  expect(events).toEqual(['consumer.waiting', 'consumer.applied', 'consumer.duplicate'])
  expect(sdk.spans().map((span) => [span.name, traceOf(span)])).toEqual(events.map(() => ['process billing', TRACE]))
})

test('malformed headers are ignored, and a resend in another trace is a duplicate', async () => {
  const sdk = startSdk()
  const inbox = tracedOnce(memory()).inbox({ name: 'billing', handle() {} })
  const receive = (headers: Record<string, unknown>, id: string = randomUUID()) =>
    inbox.receive({ id, body: {}, headers })
  const zero = PARENT.replace(TRACE, '0'.repeat(32))
  const malformed = ['', 7, null, {}, [], `${PARENT}-more`, `ff${PARENT.slice(2)}`, zero, PARENT.toUpperCase()]
  for (const traceparent of malformed) expect(await receive({ traceparent })).toEqual({ outcome: 'applied' })
  expect(sdk.spans().map((span) => span.parentSpanContext)).toEqual(malformed.map(() => undefined))

  await receive({ traceparent: Buffer.from(PARENT), tracestate: 'a=\0' }, 'm-1')
  await receive({ traceparent: `01${PARENT.slice(2)}-more`, tracestate: 'a=1' })
  const contexts = sdk.spans().map((span) => [traceOf(span), span.spanContext().traceState?.serialize()])
  expect(contexts.slice(-2)).toEqual([
    [TRACE, undefined],
    [TRACE, 'a=1'],
  ])
  expect(await receive({ traceparent: PARENT.replace(TRACE, 'a'.repeat(32)) }, 'm-1')).toEqual({ outcome: 'duplicate' })
})

test('the context is also read from the one header into which Debezium packs all others', async () => {
  const sdk = startSdk()
  const headers = { 'eo-headers': JSON.stringify({ traceparent: PARENT }) }
  const inbox = tracedOnce(memory()).inbox({ name: 'billing', handle() {} })
  await inbox.receive({ id: 'm-1', body: {}, headers })
  expect(sdk.spans().map(traceOf)).toEqual([TRACE])
})

describe('the headers of a message', () => {
  async function headersOf(message: Partial<Message>, options: Partial<OnceOptions<MemoryTx>> = {}) {
    startSdk()
    const once = tracedOnce(memory(), options)
    const broker = memoryBroker()
    broker.queue('all', { topics: ['t'] })
    // Before release 1.10 of the API, a trace state could be of any length.
    const serialize = () => ['a', 'b', 'c'].map((name) => `${name}=${'x'.repeat(250)}`).join()
    const traceState = Object.assign(api.createTraceState(), { serialize })
    const remote = { traceId: TRACE, spanId: '00f067aa0ba902b7', traceFlags: 0, traceState }
    const baggage = api.propagation.createBaggage({ user: { value: 'ada' } })
    const context = api.propagation.setBaggage(api.trace.setSpanContext(api.ROOT_CONTEXT, remote), baggage)
    await api.context.with(context, () =>
      once.transaction(fresh(), ({ outbox }) => outbox.add({ topic: 't', payload: 1, ...message })),
    )
    await running(once.relay({ broker }))
    const seen: unknown[] = []
    const source = broker.source('all')
    await running(once.consumer({ name: 'all', source, handle: ({ message }) => void seen.push(message.headers) }))
    await eventually('the message has come', () => seen.length > 0)
    return seen[0]
  }

  test('get the context, also an unsampled one, with a bounded tracestate and no baggage, and do not count as bytes', async () => {
    expect(await headersOf({ headers: { own: '1' } }, { outbox: { bytesMax: 12 } })).toEqual({
      own: '1',
      traceparent: expect.stringMatching(`^00-${TRACE}-[0-9a-f]{16}-00$`),
      tracestate: `a=${'x'.repeat(250)},b=${'x'.repeat(250)}`,
    })
  })

  test.for<[string, Partial<Message>]>([
    ['have a traceparent', { headers: { TraceParent: PARENT } }],
    ['are many', { headers: Object.fromEntries(Array.from({ length: 63 }, (_, n) => [`h${n}`, '1'])) }],
    ['are large', { headers: { own: 'x'.repeat(TRACED_HEADERS_BYTES_MAX) } }],
    ['go with a large payload', { headers: {}, payload: 'x'.repeat(TRACED_PAYLOAD_BYTES_MAX) }],
  ])('stay as they are if they %s', async ([, message]) => {
    expect(await headersOf(message)).toEqual(message.headers)
  })
})

test('a worker that a request has started keeps its jobs out of that trace', async () => {
  const sdk = startSdk()
  const once = tracedOnce(memory())
  const pay = once.define('pay', { handler() {} })
  await pay.start(fresh())
  const worker = once.worker({ kinds: [pay] })
  const request = await inRequest(async () => await (await running(worker)).drain())
  expect(sdk.named('job pay').map((span) => span.parentSpanContext)).toEqual([undefined])
  expect(sdk.spans().filter((span) => traceOf(span) === request)).toHaveLength(1)
})

describe('the timer of the watches', () => {
  withWatches()

  test('makes no spans, also if it ran before openTelemetry was called', async () => {
    const earlier = new Watchdog(3_600_000, () => {})
    onTestFinished(() => earlier.end())
    startSdk()
    tracedOnce(memory())
    const poll = await new Promise<api.Span>(
      (resolve) => new Watchdog(0, () => resolve(api.trace.getTracer('pg').startSpan('poll'))),
    )
    expect(poll.isRecording()).toBe(false)
  })
})

test('kind.run stays in the trace of its caller', async () => {
  startSdk()
  let seen: string | undefined
  const pay = tracedOnce(memory()).define('pay', {
    handler() {
      seen = activeTrace()
    },
  })
  const job = fresh()
  await inRequest(() => pay.start(job))
  expect(await inRequest(() => pay.run(job))).toBe(seen)
})

test('any number of topics and types makes a bounded number of series, and no count is lost', async () => {
  const once = tracedOnce(memory())
  // The SDK may start after the call.
  const sdk = startSdk()
  const { events } = engineOf('test', once).reporter
  for (let n = 0; n < 5_000; n++) {
    events.emit('relay.quarantined', `topic-${n}`)
    events.emit('consumer.applied', 'billing', { type: `type-${n}`, id: `id-${n}` })
  }
  const points = await sdk.points('effectively_once.events')
  expect(points).toHaveLength(SERIES_MAX + 2)
  expect(points.reduce((sum, { count }) => sum + count, 0)).toBe(10_000)
})

test('the counts of several once add up, also after one has ended its reporting', async () => {
  const sdk = startSdk()
  const [one, other] = [tracedOnce(memory()), createOnce({ store: memory() })]
  const stop = openTelemetry(other, api)
  onTestFinished(stop)
  for (const once of [one, other, other]) await once.transaction(fresh(), () => 1)
  expect(await sdk.points('effectively_once.events')).toMatchObject([{ count: 3 }])
  stop()
  for (const once of [one, other]) await once.transaction(fresh(), () => 1)
  expect(await sdk.points('effectively_once.events')).toMatchObject([{ count: 4 }])
})

test('the process keeps no tracer of a closed once, and the SDK still gets its counts', async () => {
  const sdk = startSdk()
  const once = tracedOnce(memory())
  const { tracer } = engineOf('test', once).reporter.events
  await once.transaction(fresh(), () => 1)
  expect(loopWrappers).toContain(tracer)
  await once.close()
  expect(loopWrappers).not.toContain(tracer)
  expect(await sdk.points('effectively_once.events')).toMatchObject([{ count: 1 }])
})

describe('a broken SDK stops no work', () => {
  const broken = () => {
    throw new Error('broken')
  }
  const idle = { onStart() {}, onEnd() {}, async forceFlush() {}, async shutdown() {} }
  const failing = { ...api, context: { active: () => api.context.active(), with: broken } }

  test.for<[string, SpanProcessor, typeof api | typeof failing | object, string[]]>([
    ['at the start of a span', { ...idle, onStart: broken }, api, ['telemetry-failed']],
    ['at its end', { ...idle, onEnd: broken }, api, ['telemetry-failed']],
    ['in its context manager', idle, failing, ['telemetry-failed']],
    ['in its meters', idle, { ...api, metrics: { getMeterProvider: broken } }, ['telemetry-failed']],
    [
      'with an exporter that hangs',
      new SimpleSpanProcessor({ exporter: { export() {}, async shutdown() {} } }),
      api,
      [],
    ],
  ])('%s', async ([, processor, given, codes]) => {
    startSdk(processor)
    const warnings: Warning[] = []
    const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
    onTestFinished(openTelemetry(once, given as typeof api))
    let runs = 0
    expect(await once.transaction(fresh(), () => ++runs)).toMatchObject({ value: 1 })
    await expect(once.transaction(fresh(), broken)).rejects.toThrow('broken')
    expect([runs, warnings.map(({ code }) => code)]).toEqual([1, codes])
  })
})

test('wrong arguments and a second call are refused, and the returned function ends the reporting', async () => {
  const sdk = startSdk()
  const once = createOnce({ store: memory() })
  expect(() => openTelemetry(once, api.trace as never)).toThrow('the whole module')
  expect(() => openTelemetry({}, api)).toThrow('createOnce')
  const stop = openTelemetry(once, api)
  expect(() => openTelemetry(once, api)).toThrow('already')
  stop()
  await once.transaction(fresh(), () => 1)
  expect([sdk.spans(), await sdk.points('effectively_once.events')]).toEqual([[], []])
})
