import { MongoClient } from 'mongodb'
import pg from 'pg'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'

/** The store for an address of PostgreSQL or MongoDB, since release 0.3.0. Its connections last as long as the process. */
export function storeAt(url: string): Store<unknown> {
  const store: unknown = url.startsWith('mongodb:')
    ? mongodb(new MongoClient(url).db(), { answerTimeoutMs: 60_000 })
    : postgres(new pg.Pool({ connectionString: url }))
  return store as Store<unknown>
}
