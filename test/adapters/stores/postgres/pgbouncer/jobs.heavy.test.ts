/** Leased operations behind a pooler in transaction mode. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { failureOf } from '../../../../../src/adapters/stores/postgres/transaction/failure.ts'
import { POOLS } from '../../../../support/scenes/orders-database.ts'
import { type JobsDatabase, newJob, newStep, openJobs, recordOf } from '../../../../support/scenes/postgres-jobs.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'

let database: JobsDatabase

beforeAll(async () => {
  database = await openJobs()
})

afterAll(() => database.close())

describe.skipIf(!canStartPgBouncer)('behind PgBouncer in transaction mode', () => {
  test.each(POOLS)('%s pool: a whole life under concurrency, with and without names', async (_name, config) => {
    const bouncer = await startPgBouncer(database.url, { poolSize: 4 })
    for (const prepare of [true, false]) {
      const connectionString = bouncer.through(database.url)
      const jobs = database.jobs({ ...config, connectionString }, { prepare })
      const kind = `bounced ${_name} ${prepare}`
      const all = Array.from({ length: 40 }, () => newJob({ kind, payload: '{}' }))
      expect(new Set(await Promise.all(all.map((job) => jobs.enqueue(job, 0))))).toEqual(new Set(['stored']))
      const { claimed } = await jobs.claimDue([{ kind, version: 1, leaseMs: 60_000, claimsMax: 3 }], 100)
      expect(new Set(claimed.map(({ id }) => id))).toEqual(new Set(all.map(({ id }) => id)))
      const ends = await Promise.all(
        claimed.map(async ({ lease }, n) => {
          expect(await jobs.renew([{ lease, leaseMs: 60_000 }])).toEqual(['renewed'])
          expect(await jobs.writeStep(lease, newStep('memo'))).toBe('stored')
          const write = async () => {
            const step = await jobs.openGuarded(lease, { idleTimeoutMs: 10_000 })
            try {
              await step.tx.query('insert into business (name) values ($1)', [`${kind} ${n}`])
              return await step.commit(newStep('write', { type: 'transaction' }), [])
            } finally {
              await step.rollback()
            }
          }
          // Whoever opened the step hears that the pooler has forgotten a name, and tries again.
          const forgotten = (error: unknown) => {
            expect(failureOf(error, jobs.settings)).toBe('retry')
            return write()
          }
          expect(await write().catch(forgotten)).toBe('committed')
          return await jobs.complete(lease, recordOf(newJob({ id: lease.id })))
        }),
      )
      expect(new Set(ends)).toEqual(new Set(['stored']))
      await jobs.pool.end()
    }
    const { rows } = await database.admin.query<{ n: number }>(
      'select count(distinct name)::int as n from business where name like $1',
      [`bounced ${_name}%`],
    )
    expect(rows[0]?.n).toBe(80)
    await bouncer.stop()
  })
})
