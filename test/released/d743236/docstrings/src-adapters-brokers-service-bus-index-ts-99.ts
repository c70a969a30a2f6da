
import type { ServiceBusClient } from '@azure/service-bus'
import { serviceBus, serviceBusQueue } from 'effectively-once/service-bus'
declare const client: ServiceBusClient
const source = serviceBusQueue(client, { topic: 'orders', subscription: 'billing', sessions: true })

export {}
