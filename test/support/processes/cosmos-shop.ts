/**
 * A shop on Cosmos DB: a route counts the payments of an order and adds an event, a relay publishes it, and a consumer
 * appends its number to the order's ledger. It prints its port, and runs until it is killed.
 *
 * Environment: COSMOS, DATABASE, SERVICE_BUS, QUEUE; NAME goes into its user agent.
 */
import type { AddressInfo } from 'node:net'
import { ChangeFeedStartFrom, CosmosClient } from '@azure/cosmos'
import { ServiceBusClient } from '@azure/service-bus'
import express from 'express'
import { serviceBus, serviceBusQueue } from '../../../src/adapters/brokers/service-bus/index.ts'
import { idempotency, onceOf } from '../../../src/adapters/frameworks/express/index.ts'
import { cosmos } from '../../../src/adapters/stores/cosmos/index.ts'
import { createOnce } from '../../../src/index.ts'

const { COSMOS = '', DATABASE = '', SERVICE_BUS = '', QUEUE = '', NAME = '' } = process.env
const client = new CosmosClient({
  connectionString: COSMOS,
  userAgentSuffix: NAME,
  connectionPolicy: { enableEndpointDiscovery: false },
})
const database = client.database(DATABASE)
const once = createOnce({
  store: cosmos(database.container('orders'), { own: database.container('once'), ChangeFeedStartFrom }),
  encryption: { current: 'a', keys: { a: Buffer.alloc(32, 7) } },
  outbox: { lanes: 2 },
  quiet: true,
})
const bus = new ServiceBusClient(SERVICE_BUS, { retryOptions: { maxRetries: 0 } })
const broker = serviceBus(bus, { entity: QUEUE, sessions: true })

await once.relay({ broker, strictOrder: true, leaseMs: 6_000, pollMs: 500 }).start()
await once
  .consumer({
    name: 'ledger',
    source: serviceBusQueue(bus, { queue: QUEUE, sessions: true }),
    partition: ({ orderingKey }) => `ledger-${orderingKey}`,
    orderBy: true,
    leaseMs: 4_000,
    pollMs: 500,
    attemptsMax: 100,
    backoff: { minMs: 10, maxMs: 100 },
    async handle({ tx, message }) {
      if (Number(message.body) % 7 === 0 && message.attempt === 1) throw new Error('not yet')
      const ledger = await tx.read<{ numbers: unknown[] }>('ledger')
      tx.upsert({ id: 'ledger', numbers: [...(ledger?.numbers ?? []), message.body] })
    },
  })
  .start()

const guard = idempotency(once, { scope: () => 'shop', partition: (request) => String(request.params['id']) })
const server = express()
  .post('/orders/:id', guard, async (request, response) => {
    const { tx, outbox } = onceOf(once, request)
    const payments = ((await tx.read<{ payments: number }>('order'))?.payments ?? 0) + 1
    tx.upsert({ id: 'order', payments })
    await outbox.add({ topic: 'order.paid', orderingKey: tx.partition, payload: payments })
    response.status(201).json(payments)
  })
  .listen(0, '127.0.0.1', () => console.log((server.address() as AddressInfo).port))
