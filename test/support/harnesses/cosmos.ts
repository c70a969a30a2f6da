/** Conformance harness of Cosmos DB: the real client, and a database of its own for each store. */
import { randomUUID } from 'node:crypto'
import { ChangeFeedStartFrom } from '@azure/cosmos'
import { Account } from '../../../src/adapters/stores/cosmos/connection/call-runner.ts'
import { InternalPartition } from '../../../src/adapters/stores/cosmos/connection/internal-partitions.ts'
import { type CosmosTx, cosmos } from '../../../src/adapters/stores/cosmos/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { partialHarness } from '../../../tools/conformance/store/partial-harness.ts'
import { clientOf, connectionStringOf, isRealAccount, openDatabase } from '../azure/cosmos/account.ts'

/** This client never connects. */
const unused = clientOf(connectionStringOf('http://127.0.0.1:1')).database('sample')

export const cosmosHarness: StoreHarness<CosmosTx> = partialHarness({
  sample: cosmos(unused.container('orders'), { own: unused.container('once'), ChangeFeedStartFrom }),
  lacks: (need) => (need === 'clock' && !isRealAccount ? undefined : `it cannot show ${need}`),
  async open() {
    const database = await openDatabase()
    const { orders, own } = database
    const store = cosmos(orders, { own, ChangeFeedStartFrom })
    await store.migrate()
    const partitions = new Set<string>()
    const ownPartition = (name: 'inbox' | 'outbox') => new InternalPartition(new Account(orders, own), name)
    return {
      store,
      async write(tx, name) {
        partitions.add(tx.partition)
        tx.create({ id: randomUUID(), name })
      },
      async count(name) {
        const documents = await Promise.all([...partitions].map((partition) => database.documents(partition)))
        return documents.flat().filter((document) => document['name'] === name).length
      },
      async historyIds() {
        const query = "select c.entry.id from c where c.entry.state = 'published' order by c.entry.sinceMs"
        return (await ownPartition('outbox').query<{ id: string }>(query)).map(({ id }) => id)
      },
      async audited() {
        type Audit = { act: string; subject: string; actor: string; reason: string }
        const query = "select c.act, c.subject, c.actor, c.reason from c where c.kind = 'audit' order by c.atMs"
        return [
          ...(await ownPartition('inbox').query<Audit>(query)),
          ...(await ownPartition('outbox').query<Audit>(query)),
        ]
      },
      async moveToAnotherCluster() {
        const outbox = ownPartition('outbox')
        const progress = { container: 'another', position: '{}', nextSeq: 1, lanes: [], copied: {}, spent: [] }
        await outbox.swap([outbox.put('feed', 'feed', { progress })])
      },
      async advance(ms) {
        database.standIn.aheadMs += ms
        database.standIn.hasExactDate = true
        // The store learns the time from a response.
        await store.check()
      },
      close: () => database.close(),
    }
  },
})
