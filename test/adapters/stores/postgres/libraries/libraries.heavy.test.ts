/** Seven database libraries. One file runs all cases, because loading the libraries costs more than the cases do. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { canStartPgBouncer, type PgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'
import { inTransactionCases } from './in-transaction.cases.ts'
import { joinCases } from './join.cases.ts'
import { trialCases } from './join-check.cases.ts'
import { lateCases } from './late.cases.ts'
import { libraries, NAMES } from './library.ts'
import { onPoolCases } from './on-pool.cases.ts'
import { prismaCases } from './prisma.cases.ts'
import { roundTripCases } from './round-trips.cases.ts'
import { failed, newOperation, pool, run, url, written } from './stage.ts'

// ./mikro-orm.heavy.test.ts runs these cases for MikroORM.
describe.each(NAMES.filter((name) => name !== 'MikroORM'))('%s', async (name) => {
  const library = await libraries.open[name](pool, url)
  afterAll(() => library.close?.())
  onPoolCases(library)
  lateCases(library)
  inTransactionCases(library, name)
})
test("a tenant that Knex leaves on a connection stays in its work, and never reaches the store's pool", async () => {
  const knex = await libraries.open.Knex(pool, url)
  onTestFinished(() => knex.close?.())
  const tenant = "select coalesce(current_setting('app.tenant', true), '') as tenant"
  await run(async () => {
    await knex.rows("set app.tenant = 'north'")
    expect([await knex.rows(tenant), (await pool.query(tenant)).rows]).toEqual([
      [{ tenant: 'north' }],
      [{ tenant: '' }],
    ])
  })
  const answers = await Promise.all(Array.from({ length: 5 }, () => pool.query(tenant)))
  expect(answers.map(({ rows }) => rows[0].tenant).join('')).toBe('')
})
test('an early Kysely gets a warning, and a late call does not join the next transaction', async () => {
  const codes: string[] = []
  const once = createOnce({ store: postgres(pool), onEvent: ({ code }) => codes.push(code) })
  const message = { topic: 'late', payload: null }
  let add = async (): Promise<unknown> => undefined
  await (await libraries.open.Kysely(pool, url)).transaction((tx) => once.in(tx).outbox.add(message))
  expect(codes).not.toContain('library-changed')
  await libraries.earlyKysely(
    pool,
    (tx) => {
      add = () => once.in(tx).outbox.add(message)
      return add()
    },
    async (next) => {
      await once.in(next).outbox.add(message)
      await expect(add()).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    },
  )
  expect(codes).toContain('library-changed')
})
describe('joinPool', joinCases)
describe('the check at the start', trialCases)
describe('a Prisma client', prismaCases)
roundTripCases((direct) => direct)

describe.skipIf(!canStartPgBouncer)('behind PgBouncer in transaction mode', () => {
  let bouncer: PgBouncer
  beforeAll(async () => {
    bouncer = await startPgBouncer(url, { poolSize: 2 })
  })
  afterAll(() => bouncer.stop())
  roundTripCases((direct) => bouncer.through(direct), false)

  test.each(NAMES.flatMap((name) => [false, true].map((pipeline) => ({ name, pipeline }))))(
    '$name, pipeline $pipeline: more works than server connections keep exactly their committed rows',
    async ({ name, pipeline }) => {
      const pooled = guardedPool(new pg.Pool({ connectionString: bouncer.through(url), max: 6, pipeline }))
      const library = await libraries.open[name](pooled, bouncer.through(url))
      onTestFinished(async () => void (await Promise.all([library.close?.(), pooled.end()])))
      // On its first query Sequelize needs a connection of its own, and the works would hold both.
      await library.rows('select 1 as one')
      const once = createOnce({ store: postgres(pooled, { acquireTimeoutMs: 60_000 }) })
      const works = Array.from({ length: 8 }, (_, n) =>
        once.transaction(newOperation(), async () => {
          await library.insert(`${n}a`)
          await Promise.all(Array.from({ length: 6 }, () => library.rows('select 1 as one')))
          await library.transaction((tx) => library.insert(`${n}b`, tx))
          if (n % 2 === 1) throw failed
        }),
      )
      await Promise.allSettled(works)
      expect(await written()).toEqual([0, 2, 4, 6].flatMap((n) => [`${n}a`, `${n}b`]))
    },
  )
})
