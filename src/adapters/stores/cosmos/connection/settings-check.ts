/**
 * Settings check: refuses the accounts and containers on which the guarantees would not hold.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { NEVER } from '../documents.ts'
import type { CosmosAccountSettings, CosmosContainerSettings } from '../driver-types.ts'
import { PARTITION_BYTES_MAX } from '../limits.ts'

/** What requests need to know about the account and the application's container. */
export interface Layout {
  /** The member that holds the partition key. */
  readonly member: string
  readonly partitionBytesMax: number
  /** A container that was created again has another. */
  readonly resourceId: string
  /**
   * Options of every read. The client sends its session token only if a request names the level `Session`, and its own
   * default level may be weaker than the account's.
   */
  readonly reading: { readonly consistencyLevel: 'Session' | 'Strong' }
}

export const OWN_SETTINGS: object = {
  partitionKey: { paths: ['/part'], version: 2 },
  defaultTtl: NEVER,
  indexingPolicy: { includedPaths: [{ path: '/*' }], excludedPaths: [{ path: '/content/*' }] },
}

/** Our documents need other values in `id`, `ttl` and `effectivelyOnce`. Names with a first `_` are the service's. */
const PLAIN_PATH = /^\/(?!(?:id|ttl|effectivelyOnce)$)[A-Za-z]\w*$/

export function layoutOf(
  account: CosmosAccountSettings,
  name: string,
  settings: CosmosContainerSettings | undefined,
): Layout {
  const { enableMultipleWritableLocations, consistencyPolicy: level } = account
  if (enableMultipleWritableLocations) {
    const message = 'The Cosmos DB account has several write regions, and two of them can accept the same key'
    throw new OnceError('WRONG_ENVIRONMENT', message, { hint: 'Use an account with one write region.' })
  }
  if (level === 'Eventual' || level === 'ConsistentPrefix') {
    const message = `The Cosmos DB account has the consistency ${level}, so a process may not see its own writes`
    throw new OnceError('WRONG_ENVIRONMENT', message, { hint: 'Set its default consistency to Session or stronger.' })
  }
  if (settings === undefined) throw unfit(name, 'does not exist', 'Create it, or correct its name.')
  const [path = '', ...more] = settings.partitionKey?.paths ?? []
  if (more.length > 0) throw unfit(name, 'has a hierarchical partition key', 'Use a container with one path.')
  if (!PLAIN_PATH.test(path)) {
    const hint = 'Use a top-level member such as /orderId, which documents with different ids can share.'
    throw unfit(name, `has the partition key path "${path}"`, hint)
  }
  refuseUniqueKeys(name, settings)
  if (typeof settings.defaultTtl !== 'number') {
    const hint = 'Set its `defaultTtl` to -1; then only documents with a member `ttl` expire.'
    throw unfit(name, 'has no time to live, so records and marks would never be deleted', hint)
  }
  return {
    member: path.slice(1),
    partitionBytesMax: PARTITION_BYTES_MAX[settings.partitionKey?.version === 2 ? 'large' : 'small'],
    resourceId: settings._rid,
    reading: { consistencyLevel: level === 'Strong' ? 'Strong' : 'Session' },
  }
}

export function checkOwn(name: string, settings: CosmosContainerSettings | undefined): void {
  if (settings === undefined) throw unfit(name, 'does not exist', 'Call `once.migrate()`.')
  if (settings.partitionKey?.paths.join() !== '/part') {
    throw unfit(name, 'needs the partition key path /part', 'Give `own` a new container, and call `once.migrate()`.')
  }
  refuseUniqueKeys(name, settings)
}

function refuseUniqueKeys(name: string, { uniqueKeyPolicy }: CosmosContainerSettings): void {
  if ((uniqueKeyPolicy?.uniqueKeys.length ?? 0) === 0) return
  const fault = 'has a unique key, which admits only one document without its path in each partition'
  throw unfit(name, fault, 'Use a container without unique keys.')
}

function unfit(name: string, fault: string, hint: string): OnceError {
  return new OnceError('SCHEMA_MISSING', `The Cosmos DB container "${name}" ${fault}`, { hint })
}
