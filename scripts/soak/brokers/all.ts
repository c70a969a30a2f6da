/** The brokers of the soak. Each has one file with its server, its record of published messages, and its two adapters. */
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import type { BrokerServer } from './server.ts'

interface BrokerFile {
  startServer(): Promise<BrokerServer>
  brokerAt(address: string): Broker
  sourceAt(address: string): Source
}

export const BROKERS: ReadonlyMap<string, () => Promise<BrokerFile>> = new Map<string, () => Promise<BrokerFile>>([
  ['rabbitmq', () => import('./rabbitmq.ts')],
  ['kafka', () => import('./kafka.ts')],
  ['sqs', () => import('./sqs.ts')],
  ['service-bus', () => import('./service-bus.ts')],
])
