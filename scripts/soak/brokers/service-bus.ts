/** Azure's client against the stand-in: a topic with a subscription of sessions, and a second subscription for the record. */
import { ServiceBusClient } from '@azure/service-bus'
import { serviceBus, serviceBusQueue } from '../../../src/adapters/brokers/service-bus/index.ts'
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import { connectionStringOf, startStandIn } from '../../../test/support/azure/stand-in.ts'
import { BROKER_LEASE_MS, EXCHANGE, PROJECTION, RECORD } from '../names.ts'
import type { Arrival, BrokerServer } from './server.ts'

/** Each death of a consumer counts as a delivery of its messages. */
const DELIVERIES_MAX = 1_000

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
  const recorded = () => [...(entities.queue(pathOf(RECORD))?.messages ?? [])]
  return {
    address: connectionStringOf(standIn.port),
    appliesInOrder: true,
    arrivals: async () => recorded().map(({ message }) => JSON.parse(String(message.body.content)) as Arrival),
    stop: () => standIn.close(),
  }
}
