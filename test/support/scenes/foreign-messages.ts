/** Messages in the forms that other frameworks send, written after their documentation. */
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import type { LiveConsumerOptions } from '../../../src/index.ts'
import { delivered } from './delivered.ts'

export const FIRST_ID = '0a1b0000-5d5d-0015-6e2c-08dc00000001'
export const SECOND_ID = '0a1b0000-5d5d-0015-6e2c-08dc00000002'
export const URNS = ['urn:message:Sales:OrderPaid', 'urn:message:Sales:IOrderEvent'] as const
export const ENCLOSED = 'Sales.OrderPaid, Sales, Version=1.0.0.0, Culture=neutral;Sales.IOrderEvent, Sales'
export const PAID = { orderId: 7, note: 'a, "b": {c}' }

export const json = (value: unknown, indent?: number): Buffer => Buffer.from(JSON.stringify(value, null, indent))

/** Over RabbitMQ these senders set no routing key. */
const sent = (parts: Partial<Delivery>) => delivered({ topic: '', body: json(PAID), ...parts })

export function massTransit(members: object = {}, parts: Partial<Delivery> = {}): Delivery {
  const envelope = {
    messageId: FIRST_ID,
    sourceAddress: 'rabbitmq://127.0.0.1/sales',
    messageType: URNS,
    message: PAID,
    sentTime: '2026-01-05T10:00:00.1234567Z',
    headers: {},
    ...members,
  }
  return sent({
    messageId: FIRST_ID,
    contentType: 'application/vnd.masstransit+json',
    body: json(envelope, 2),
    ...parts,
  })
}

export function structured(members: object = {}, parts: Partial<Delivery> = {}): Delivery {
  const event = { specversion: '1.0', id: 'e-1', source: '/sales', type: 'paid', data: PAID, ...members }
  return sent({ messageId: undefined, contentType: 'application/cloudevents+json', body: json(event), ...parts })
}

export function binary(prefix: string, as: (text: string) => unknown = String, attributes: object = {}): Delivery {
  const all = Object.entries({ specversion: '1.0', id: 'e-1', source: '/sales', type: 'paid', ...attributes })
  return sent({ messageId: undefined, headers: Object.fromEntries(all.map(([name, one]) => [prefix + name, as(one)])) })
}

export function dapr(members: object = {}, parts: Partial<Delivery> = {}): Delivery {
  const own = { type: 'com.dapr.event.sent', topic: 'orders', pubsubname: 'bus', traceparent: '00-1-1-01' }
  return structured({ ...own, ...members }, { contentType: 'text/plain', ...parts })
}

export const massTransitRaw = (): Delivery =>
  sent({ messageId: FIRST_ID, headers: { MessageId: FIRST_ID, 'MT-MessageType': URNS.join(';') } })

export const nServiceBus = (headers: object = {}): Delivery =>
  sent({
    messageId: FIRST_ID,
    type: 'Sales.OrderPaid',
    headers: { 'NServiceBus.MessageId': FIRST_ID, 'NServiceBus.EnclosedMessageTypes': ENCLOSED, ...headers },
    body: Buffer.from(`\ufeff${JSON.stringify(PAID)}`),
  })

type Reading = Pick<LiveConsumerOptions<never>, 'identify' | 'contentOf' | 'ignoreMembers'>

const identify = (_: Delivery, body: () => unknown) => (body() as { id: string }).id

/** By the name of a consumer: a message and options. test/released/foreign-marks.sql has the marks that release 0.2.0 wrote. */
export const MARKED: Readonly<Record<string, readonly [Delivery, Reading]>> = {
  envelope: [massTransit(), {}],
  'envelope-with-another-property': [massTransit({}, { messageId: 'native' }), {}],
  'envelope-ignoring': [massTransit(), { ignoreMembers: ['sentTime', 'message.note'] }],
  'envelope-content-of': [massTransit(), { contentOf: ({ type }) => `(${type})` }],
  raw: [massTransitRaw(), {}],
  nservicebus: [nServiceBus(), {}],
  structured: [structured(), {}],
  binary: [binary('cloudEvents:'), {}],
  'dapr-identified': [dapr(), { identify }],
  'dapr-with-a-property': [dapr({}, { messageId: 'native' }), {}],
}
