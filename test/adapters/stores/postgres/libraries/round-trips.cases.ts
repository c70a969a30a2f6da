/** No library adds round trips to a guarded route. */
import pg from 'pg'
import { afterAll, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { countingProxy } from '../../../../support/round-trips.ts'
import { expectFewRoundTrips } from '../guarded/expect-round-trips.ts'
import { libraries, NAMES } from './library.ts'

// The database of ./stage.ts has a deferred constraint, which each transaction of a library must check.
const database = await migratedDatabase()
afterAll(() => database.drop())

export function roundTripCases(through: (url: string) => string, preparedStatements = true): void {
  test.for(NAMES)('%s takes the round trips of a plain transaction', async (name) => {
    const proxy = await countingProxy(through(database.url))
    const pool = guardedPool(new pg.Pool({ connectionString: proxy.url }))
    await pool.query('create table if not exists written (name text primary key)')
    const library = await libraries.open[name](pool, proxy.url)
    const once = createOnce({ store: postgres(pool, { preparedStatements }), quiet: true })
    onTestFinished(async () => {
      await once.close()
      await Promise.all([library.close?.(), pool.end()])
    })
    await expectFewRoundTrips(once, proxy, library)
  })
}
