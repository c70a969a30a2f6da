/**
 * A database for one test: on a new stand-in, or in the real account whose connection string is in EO_COSMOS. There a test
 * creates a database named `eo-test-*` with two containers, and deletes it.
 */
import { randomUUID } from 'node:crypto'
import { ChangeFeedStartFrom, type Container, type ContainerRequest, CosmosClient } from '@azure/cosmos'
import { type CosmosOptions, type CosmosStore, cosmos } from '../../../../src/adapters/stores/cosmos/index.ts'
import { CosmosStandIn } from './stand-in.ts'

const REAL = process.env['EO_COSMOS']

/** Tests that make faults or move the clock need the stand-in. */
export const isRealAccount: boolean = REAL !== undefined

export interface CosmosDatabase {
  readonly connectionString: string
  /** Its partition key is `/orderId`. */
  readonly orders: Container
  readonly own: Container
  /** Throws on a real account. */
  readonly standIn: CosmosStandIn
  /** A store on a new client, which has its own session, as in another process. `name` goes into its user agent. */
  store(options?: Partial<CosmosOptions>, name?: string): CosmosStore
  /** The documents of a partition, or with `ours` those of the package. */
  documents(partition: string, ours?: 'ours'): Promise<Record<string, unknown>[]>
  close(): Promise<void>
}

export function clientOf(connectionString: string, userAgentSuffix = 'test'): CosmosClient {
  return new CosmosClient({ connectionString, userAgentSuffix, connectionPolicy: { enableEndpointDiscovery: false } })
}

export function connectionStringOf(endpoint: string): string {
  return `AccountEndpoint=${endpoint};AccountKey=${Buffer.from('dummy').toString('base64')};`
}

/** The second container is left to `migrate`. */
export async function openDatabase(
  settings: Partial<ContainerRequest> = {},
  id = `eo-test-${randomUUID()}`,
): Promise<CosmosDatabase> {
  const standIn = REAL === undefined ? await CosmosStandIn.start() : undefined
  const connectionString = standIn === undefined ? (REAL ?? '') : connectionStringOf(standIn.endpoint)
  const { database } = await clientOf(connectionString).databases.create({ id })
  const partitionKey = { paths: ['/orderId'], version: 2 }
  const { container: orders } = await database.containers.create({
    id: 'orders',
    partitionKey,
    defaultTtl: -1,
    ...settings,
  })
  return {
    connectionString,
    orders,
    own: database.container('once'),
    get standIn() {
      if (standIn === undefined) throw new Error('this test needs the stand-in')
      return standIn
    },
    store(options, name) {
      const same = clientOf(connectionString, name).database(database.id)
      return cosmos(same.container('orders'), { own: same.container('once'), ChangeFeedStartFrom, ...options })
    },
    async documents(partitionKey, ours) {
      const query = `select * from c where ${ours ? '' : 'not '}startswith(c.id, 'effectively-once.') order by c.id`
      return (await orders.items.query<Record<string, unknown>>(query, { partitionKey }).fetchAll()).resources
    },
    async close() {
      if (standIn === undefined) await database.delete()
      else await standIn.close()
    },
  }
}
