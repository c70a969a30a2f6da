import { randomUUID } from 'node:crypto'
import * as api from '@opentelemetry/api'
import { SimpleSpanProcessor, type SpanProcessor } from '@opentelemetry/sdk-trace-node'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import { SERIES_MAX } from '../../../src/adapters/otel/metrics.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { TRACED_HEADERS_BYTES_MAX, TRACED_PAYLOAD_BYTES_MAX } from '../../../src/domain/outbox/traced.ts'
import { createOnce, type Message, type OnceOptions, unprocessable, type Warning } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { activeTrace, inRequest, pathOf, running, startSdk, tracedOnce, traceOf } from './sdk.ts'

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736'
const PARENT = `00-${TRACE}-00f067aa0ba902b7-01`
const fresh = () => ({ scope: 'shop', key: randomUUID(), payload: null })

describe('the headers of a message', () => {
  async function headersOf(message: Partial<Message>, options: Partial<OnceOptions<MemoryTx>> = {}) {
    startSdk()
    const once = tracedOnce(memory(), options)
    const broker = memoryBroker()
    broker.queue('all', { topics: ['t'] })
    const traceState = ['c', 'b', 'a'].reduce((state, name) => state.set(name, 'x'.repeat(250)), api.createTraceState())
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
