/**
 * A namespace for one test: a new stand-in, or the real one whose connection string is in EO_SERVICE_BUS. That needs the
 * Standard tier and the right Manage; a test creates entities named `eo-test-*` there, and deletes them.
 */
import { randomUUID } from 'node:crypto'
import {
  type CreateQueueOptions,
  ServiceBusAdministrationClient,
  ServiceBusClient,
  type ServiceBusClientOptions,
} from '@azure/service-bus'
import { adminOf } from './admin.ts'
import { connectionStringOf, type StandIn, startStandIn } from './stand-in.ts'

const REAL = process.env['EO_SERVICE_BUS']

/** Tests that make faults need the stand-in. */
export const isRealNamespace: boolean = REAL !== undefined

export interface Namespace {
  readonly connectionString: string
  readonly admin: ServiceBusAdministrationClient
  /** Throws on a real namespace. */
  readonly standIn: StandIn
  /** By default without retries. */
  client(options?: ServiceBusClientOptions, connectionString?: string): ServiceBusClient
  /** Each creates an entity, and returns its name. */
  queue(options?: CreateQueueOptions): Promise<string>
  topic(): Promise<string>
  close(): Promise<void>
}

export async function openNamespace(): Promise<Namespace> {
  const standIn = REAL === undefined ? await startStandIn() : undefined
  const connectionString = standIn === undefined ? (REAL ?? '') : connectionStringOf(standIn.port)
  const admin = standIn === undefined ? new ServiceBusAdministrationClient(connectionString) : adminOf(standIn)
  const undo: (() => Promise<unknown>)[] = []
  return {
    connectionString,
    admin,
    get standIn() {
      if (standIn === undefined) throw new Error('this test needs the stand-in')
      return standIn
    },
    client(options = { retryOptions: { maxRetries: 0 } }, to = connectionString) {
      const client = new ServiceBusClient(to, options)
      undo.push(() => client.close())
      return client
    },
    async queue(options) {
      const { name } = await admin.createQueue(`eo-test-${randomUUID()}`, options)
      undo.unshift(() => admin.deleteQueue(name))
      return name
    },
    async topic() {
      const { name } = await admin.createTopic(`eo-test-${randomUUID()}`)
      undo.unshift(() => admin.deleteTopic(name))
      return name
    },
    async close() {
      for (const step of undo.toReversed()) await step().catch(() => {})
      await standIn?.close()
    },
  }
}
