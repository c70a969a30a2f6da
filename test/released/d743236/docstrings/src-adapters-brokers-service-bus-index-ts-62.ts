
import type { ServiceBusClient } from '@azure/service-bus'
import { serviceBus, serviceBusQueue } from 'effectively-once/service-bus'
declare const client: ServiceBusClient
const broker = serviceBus(client, { entity: 'orders', sessions: true })

export {}
