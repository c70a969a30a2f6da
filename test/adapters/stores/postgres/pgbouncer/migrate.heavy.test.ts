import pg from 'pg'
import { expect, test } from 'vitest'
import { migrate } from '../../../../../src/adapters/stores/postgres/schema/migrate.ts'
import { checkSchema, shippedMigrations } from '../../../../../src/adapters/stores/postgres/schema/schema.ts'
import { createDatabase } from '../../../../support/database.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'

test.skipIf(!canStartPgBouncer)(
  'SC58: eight nodes migrate at once through PgBouncer in transaction mode, in one server session each turn',
  async () => {
    const database = await createDatabase()
    const bouncer = await startPgBouncer(database.url, { poolSize: 3 })
    const pools = Array.from({ length: 8 }, () => {
      const pool = new pg.Pool({ connectionString: bouncer.through(database.url), max: 1 })
      return pool.on('error', () => {})
    })
    try {
      const reports = await Promise.all(pools.map((pool) => migrate(pool)))
      const names = reports.flatMap((report) => report.steps.map((step) => step.name))
      expect(names.sort()).toEqual((await shippedMigrations()).map(({ name }) => name))
      expect(reports.filter(({ functions }) => functions !== undefined)).toHaveLength(1)
      await Promise.all(pools.map((pool) => checkSchema(pool)))
      const path = await pools[0]?.query('show search_path')
      expect(path?.rows).toEqual([{ search_path: '"$user", public' }])
      expect((await pools[0]?.query('show check_function_bodies'))?.rows).toEqual([{ check_function_bodies: 'on' }])
    } finally {
      await Promise.all(pools.map((pool) => pool.end()))
      await bouncer.stop()
      await database.drop()
    }
  },
)
