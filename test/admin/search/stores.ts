/** The stores that have a finder, and `once` on one of them. */
import { afterAll } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../support/harnesses/pglite.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { postgresJsHarness } from '../../support/harnesses/postgres-js.ts'
import { DRIVERS, unusual } from '../../support/postgres-js.ts'

export function searchedStores(mongo: string | undefined): [string, StoreHarness][] {
  const embedded = pglitePool({ pipeline: true })
  afterAll(() => embedded.end())
  return Object.entries({
    PostgreSQL: postgresHarness({ pipeline: true }),
    'postgres.js': postgresJsHarness(DRIVERS[3], unusual(DRIVERS[3])),
    PGlite: pgliteHarness(embedded),
    MongoDB: mongoHarness(mongo),
  }) as [string, StoreHarness][]
}

export const onceOn = (store: Store<unknown>): LiveOnce<unknown> => createOnce({ store, quiet: true, purge: false })
