/** Each act on a job in each state has the same answer and the same effect on every store. The memory store is the reference. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { jobOf } from '../../contracts/store/job/setup.ts'
import { migratedDatabase } from '../../support/database.ts'
import { openDatabase, sharedMongo } from '../../support/mongodb.ts'
import { ACTS, STATES, shown } from './matrix.cases.ts'

function matrixOn(open: () => Promise<{ readonly store: unknown; readonly close: () => Promise<void> }>): void {
  let opened: Awaited<ReturnType<typeof open>>
  beforeAll(async () => {
    opened = await open()
  })
  afterAll(() => opened.close())

  test.each(Object.entries(STATES))(
    'every act does what it does in memory to a job that is: %s',
    async (_, prepare) => {
      const cells = Object.entries(ACTS).map(([name, act]) => ({ name, act, job: jobOf() }))
      const rowOn = async (store: Store<unknown>) => {
        const row = cells.map(async ({ name, act, job }) => {
          await prepare({ store, job })
          return [name, { answer: await act({ store, job }), ...(await shown({ store, job })) }] as const
        })
        return Object.fromEntries(await Promise.all(row))
      }
      expect(await rowOn(opened.store as Store<unknown>)).toEqual(await rowOn(memory() as Store<unknown>))
    },
  )
}

describe('postgres', () => {
  matrixOn(async () => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    return { store: postgres(pool), close: () => pool.end().then(() => database.drop()) }
  })
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  matrixOn(async () => {
    const database = await openDatabase(sharedMongo)
    const store = mongodb(database.db, { answerTimeoutMs: 60_000 })
    await store.migrate()
    return { store, close: () => database.close() }
  })
})
