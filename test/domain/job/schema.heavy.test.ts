import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { columnsWith } from '../../support/dump.ts'
import { pglitePool } from '../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { schemaCases } from './schema.cases.ts'

const keys = { current: 'a', keys: { a: Buffer.alloc(32, 7) } }

describe('PostgreSQL, with a guarded pool and encryption', () => {
  let pool: pg.Pool
  beforeAll(async () => {
    const database = await migratedDatabase()
    pool = new pg.Pool({ connectionString: database.url }).on('error', () => {})
    return () => pool.end().then(() => database.drop())
  })
  schemaCases(() => postgres(guardedPool(pool)), { encryption: keys, secrets: keys })

  test.for([true, false])(
    'only a plain kind stores readable input and output, until erased; encrypted: %s',
    async (isEncrypted) => {
      const once = createOnce({
        store: postgres(pool),
        quiet: true,
        ...(isEncrypted && { encryption: keys, secrets: keys }),
      })
      onTestFinished(() => once.close())
      const scope = `guest-${isEncrypted}`
      const job = { scope, key: 'order-a', payload: { name: 'Ada Lovelace' } }
      const schema = z.object({ name: z.string().toUpperCase() })
      const kind = once.define(scope, {
        schema,
        limit: { concurrency: 1 },
        handler: (op, guest) => op.memo('guest', () => guest),
      })
      const readable = async () => [
        ...(await columnsWith(pool, 'Ada Lovelace')),
        ...(await columnsWith(pool, 'ADA LOVELACE')),
      ]
      await kind.start(job)
      expect(await readable()).toHaveLength(isEncrypted ? 0 : 2)
      expect(await kind.run(job)).toMatchObject({ value: { name: 'ADA LOVELACE' } })
      expect(await once.admin.erase({ scope }, { actor: 'ada', reason: 'asked' })).toMatchObject({ complete: true })
      expect(await readable()).toEqual([])
    },
  )
})

describe('PGlite', () => {
  const pool = pglitePool({ pipeline: false })
  beforeAll(async () => void (await postgres(pool).migrate()), 120_000)
  afterAll(() => pool.end())
  schemaCases(() => postgres(pool))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => mongodb(database.db, { answerTimeoutMs: 60_000 })
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().migrate()
  })
  afterAll(() => database.close())
  schemaCases(open)
  describe('with encryption', () => schemaCases(open, { encryption: keys, secrets: keys }))
})
