/**
 * Azure Cosmos DB for NoSQL as the store, on your containers from `@azure/cosmos`.
 *
 * @module
 */

import type { InboxStore } from '../../../contracts/store/inbox/inbox-store.ts'
import type { OutboxStore } from '../../../contracts/store/outbox/outbox-store.ts'
import type { OperationPart, PartialStore } from '../../../contracts/store/partial-store.ts'
import type { StoreTraits } from '../../../contracts/store/traits.ts'
import { Account } from './connection/call-runner.ts'
import { InternalPartition } from './connection/internal-partitions.ts'
import type { CosmosContainer } from './driver-types.ts'
import { CosmosInbox } from './inbox/store.ts'
import { CosmosOperations } from './operations.ts'
import { COSMOS_OPTIONS, type CosmosOptions } from './options.ts'
import { ChangeFeed } from './outbox/change-feed.ts'
import { cosmosOutbox } from './outbox/store.ts'
import type { CosmosTx } from './transaction/handle.ts'

export type { CosmosContainer } from './driver-types.ts'
export type { CosmosOptions } from './options.ts'
export type { CosmosDocument, CosmosPatch, CosmosTx } from './transaction/handle.ts'

/** A store without jobs, schedules, listeners, `once.in` and `once.statement`. */
export interface CosmosStore extends Pick<PartialStore<CosmosTx>, 'name' | 'traits' | 'migrate' | 'check'> {
  readonly operations: Omit<
    OperationPart<CosmosTx>,
    'statement' | 'assertTransaction' | 'addIn' | 'claimIn' | 'lookupIn' | 'succeedIn'
  >
  readonly inbox: InboxStore<CosmosTx>
  readonly outbox: OutboxStore
}

const TRAITS: StoreTraits = {
  exclusive: false,
  detectsOtherPayload: false,
  showsRunning: false,
  batches: false,
  provesNoCommit: false,
  expiresItself: true,
  asksFirst: true,
  conflictsAtOnce: true,
  partitioned: true,
}

/**
 * Creates the store. It sends nothing before its first use.
 *
 * @remarks
 * - A `partition` has at most 2_048 bytes, or 101 if the container was created without large partition keys. An id has at most 1_023
 *   bytes, without `/`, `\`, `?`, `#`, control characters or a space at its end.
 * - With Entra ID, assign the role with `az cosmosdb sql role assignment create`, because Azure's general roles grant no access
 *   to documents. The relay writes in your container too: it deletes the messages that it has moved.
 * - Leases and retention use the process clock, corrected to within two seconds of the service's.
 * - Cosmos DB deletes a record an hour after its retention has ended. A stored response stays as long as its record.
 * - A message with an ordering key costs a consumer up to two more requests, unless it has `orderBy: false`.
 * - A throttled message occupies one of the consumer's `concurrency` slots while Azure's client repeats its request. To shorten that
 *   time, lower the client's `connectionPolicy.retryOptions.maxRetryAttemptCount`.
 * - If the broker does not confirm the messages of one topic, they delay other topics until the relay has parked them.
 * - While the relay reads old or imported documents, `pending.oldestMs` of its health is the time for which it has been reading.
 * - Prometheus gets no `queue_*` gauges, and its scrapes cost request units.
 *
 * @param container - The `Container` of your documents. Records, marks and new messages are written there too.
 * @throws {TypeError} An option is missing, unknown or wrong.
 * @example
 * const store = cosmos(database.container('orders'), { own: database.container('once'), ChangeFeedStartFrom })
 */
export function cosmos(container: CosmosContainer, options: CosmosOptions): CosmosStore {
  if (!isContainer(container)) throw new TypeError('cosmos takes a Container of @azure/cosmos 4')
  const { own, ChangeFeedStartFrom, markInDocument = [] } = COSMOS_OPTIONS.read('cosmos', options ?? {}, 'cosmos ')
  if (!isContainer(own) || (own.id === container.id && own.database.id === container.database.id)) {
    throw new TypeError('cosmos own must be a second Container')
  }
  if (typeof ChangeFeedStartFrom?.Continuation !== 'function') {
    throw new TypeError('cosmos ChangeFeedStartFrom must be the export of that name from @azure/cosmos')
  }
  const account = new Account(container, own)
  const outbox = new InternalPartition(account, 'outbox')
  const feed = new ChangeFeed(account, outbox, ChangeFeedStartFrom)
  return {
    name: 'cosmos',
    traits: TRAITS,
    operations: new CosmosOperations(account),
    inbox: new CosmosInbox(account, markInDocument),
    outbox: cosmosOutbox(account, outbox, feed),
    async migrate(migrateOptions) {
      const report = await account.migrate(migrateOptions)
      // A role that only migrates may not read documents. The relay tries again at its start, and reports a failure.
      if (!report.dryRun) await feed.skipOld().catch(() => {})
      return report
    },
    check: async () => void (await account.check()),
  }
}

function isContainer(value: CosmosContainer | undefined): boolean {
  return typeof value?.items?.getChangeFeedIterator === 'function' && typeof value.item === 'function'
}
