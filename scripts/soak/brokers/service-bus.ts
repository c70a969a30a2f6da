/** Azure's client against the stand-in: a topic with a subscription of sessions, and a second subscription for the record. */
import { ServiceBusClient } from '@azure/service-bus'
import { serviceBus, serviceBusQueue } from '../../../src/adapters/brokers/service-bus/index.ts'
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import { connectionStringOf, startStandIn } from '../../../test/support/azure/stand-in.ts'
import { BROKER_LEASE_MS, EXCHANGE, PROJECTION, RECORD } from '../names.ts'
import { type Arrival, BAD_DAY, type BrokerServer } from './server.ts'

/** Each death of a consumer counts as a delivery of its messages. */
const DELIVERIES_MAX = 1_000

/** Other applications in the namespace use the rest of its 1,000 credits a second. */
const CREDITS_LEFT = 20

const clientOf = (address: string) => new ServiceBusClient(address, { retryOptions: { maxRetries: 0 } })
const pathOf = (subscription: string) => `${EXCHANGE}/subscriptions/${subscription}`

export const brokerAt = (address: string): Broker => serviceBus(clientOf(address), { entity: EXCHANGE, sessions: true })
export const sourceAt = (address: string): Source =>
  serviceBusQueue(clientOf(address), { topic: EXCHANGE, subscription: PROJECTION, sessions: true })

export async function startServer(): Promise<BrokerServer> {
  const standIn = await startStandIn()
  const { entities } = standIn
  entities.create('topic', EXCHANGE)
  entities.create('queue', pathOf(PROJECTION), {
    sessions: true,
    lockMs: BROKER_LEASE_MS,
    deliveriesMax: DELIVERIES_MAX,
  })
  entities.create('queue', pathOf(RECORD))
  standIn.credits.perSecond = CREDITS_LEFT
  standIn.delayMs = BAD_DAY.delayMs
  const { count, ageMs, type } = BAD_DAY.old
  for (let n = 0; n < count; n += 1) {
    const message = { message_id: `old-${n}`, subject: type, group_id: `old-${n % 5}`, body: '{}' }
    entities.queue(pathOf(PROJECTION))?.add(message, ageMs)
  }
  const recorded = () => [...(entities.queue(pathOf(RECORD))?.messages ?? [])]
  return {
    address: connectionStringOf(standIn.port),
    appliesInOrder: true,
    arrivals: async () => recorded().map(({ message }) => JSON.parse(String(message.body.content)) as Arrival),
    throttled: () => standIn.credits.throttled,
    stop: () => standIn.close(),
  }
}
