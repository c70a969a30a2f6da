/** The claim about traces and events that holds on every broker. It registers the SDK, so its test must not be concurrent. */
import { randomUUID } from 'node:crypto'
import * as api from '@opentelemetry/api'
import { expect, onTestFinished } from 'vitest'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import type { Broker, LiveOnce, OnceEvent, Source } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { inRequest, pathOf, startSdk, traceOf } from './sdk.ts'

export const ONE_TRACE = 'an order is one trace, and its messages under another trace are duplicates'

const WAIT_MS = 100_000
const STATE = 'shop=a'
/** More than SQS has attributes. */
const MANY = Object.fromEntries(Array.from({ length: 12 }, (_, n) => [`h${n}`, 'x']))

interface Route {
  readonly broker: Broker
  readonly source: Source
  /** For a store with partitions. */
  readonly partition?: string
}

export async function expectOneTrace<Tx>(
  once: Pick<LiveOnce<Tx>, 'transaction' | 'relay' | 'consumer' | 'subscribe' | 'health' | 'close'>,
  { broker, source, partition }: Route,
): Promise<void> {
  const sdk = startSdk()
  onTestFinished(openTelemetry(once, api))
  onTestFinished(() => once.close())
  const events: OnceEvent[] = []
  once.subscribe((event) => events.push(event))
  const idsOf = (name: string) => new Set(events.filter(({ event }) => event === name).map(({ id }) => id))
  const seen = new Map<string | undefined, unknown>()
  const consumer = once.consumer({
    name: 'billing',
    source,
    ...(partition !== undefined && { partition: () => partition }),
    handle({ message }) {
      const { traceId, traceState } = api.trace.getActiveSpan()?.spanContext() ?? {}
      seen.set(message.id, [traceId, traceState?.serialize()])
    },
  })
  await Promise.all([consumer.start(), once.relay({ broker, pollMs: 500 }).start()])

  const messages = [{}, MANY].map((headers) => ({ id: randomUUID(), topic: 'order.paid', payload: {}, headers }))
  const order = () =>
    inRequest(() => {
      const request = api.trace.getActiveSpan()?.spanContext()
      if (request !== undefined) request.traceState = api.createTraceState(STATE)
      const operation = { scope: 'shop', key: randomUUID(), payload: null, partition }
      return once.transaction(operation, ({ outbox }) => outbox.add(messages))
    })
  const first = await order()
  await eventually('both are applied', () => idsOf('consumer.applied').size === 2, WAIT_MS)
  expect(seen).toEqual(new Map(messages.map(({ id }) => [id, [first, STATE]])))

  const second = await order()
  const ended = (trace: string, name: string, result: string) =>
    sdk.named(name).filter((span) => traceOf(span) === trace && span.attributes['effectively_once.result'] === result)
  // A relay or broker may repeat one message before the other arrives.
  const repeated = () =>
    ended(second, 'process billing', 'duplicate').map((span) => span.attributes['messaging.message.id'])
  await eventually('both are duplicates', () => new Set(repeated()).size === 2, WAIT_MS)
  expect(idsOf('consumer.duplicate')).toEqual(idsOf('consumer.applied'))
  await eventually('a confirm is reported', () => idsOf('relay.published').size > 0, WAIT_MS)
  await eventually('a send has ended', () => ended(first, 'send order.paid', 'published').length > 0, WAIT_MS)
  const ends = [ended(first, 'send order.paid', 'published'), ended(first, 'process billing', 'applied')]
  expect(ends.map(([span]) => pathOf(sdk.spans(), span))).toEqual([
    ['request', 'transaction', 'send order.paid'],
    ['request', 'transaction', 'process billing'],
  ])
  const system = expect.stringMatching(/^(memory|rabbitmq|kafka|aws_sqs|aws\.sns|servicebus)$/)
  expect(ends.map(([span]) => span?.attributes)).toMatchObject(
    ['order.paid', source.name].map((name) => ({ 'messaging.system': system, 'messaging.destination.name': name })),
  )
  expect(new Set(sdk.spans().map(traceOf))).toEqual(new Set([first, second]))
}
