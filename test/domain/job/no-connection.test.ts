/** A pool whose connections are all at work when a leased operation or a job's delivery wants one. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { deliver } from '../../../src/adapters/runners/delivery/deliver.ts'
import { guarded } from '../../../src/adapters/runners/delivery/options.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url, pipeline: true, max: 4 })
})

afterAll(async () => {
  await pool.end()
  await database.drop()
})

/** One place for transactions, which `hold` takes until its end is called. */
function narrow(on = pool) {
  const store = postgres(on, { transactionsMax: 1, acquireTimeoutMs: 100 })
  const once = createOnce({ store })
  const hold = async (): Promise<() => Promise<unknown>> => {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const { promise: begun, resolve: began } = Promise.withResolvers<void>()
    const holding = once.transaction({ scope: 'hold', key: randomUUID(), payload: null }, async ({ tx }) => {
      await tx.query('select 1')
      began()
      await ended
      return null
    })
    await begun
    return () => {
      end()
      return holding
    }
  }
  return { store, once, hold }
}

test('SC55: a step that gets no connection is tried again, and its operation does not fail', async () => {
  const { store, once, hold } = narrow()
  const { jobs } = store
  const openGuarded = jobs.openGuarded.bind(jobs)
  let refused: unknown
  let release = async (): Promise<unknown> => undefined
  jobs.openGuarded = async (lease, options) => {
    try {
      return await openGuarded(lease, options)
    } catch (error) {
      refused = error
      await release()
      throw error
    }
  }
  const outcome = await once.run({ scope: 'step', key: randomUUID(), payload: null }, async (op) => {
    release = await hold()
    return await op.transaction('one', async ({ tx }) => (await tx.query('select 7 as n')).rows[0].n)
  })
  expect(outcome.value).toBe(7)
  expect(refused).toMatchObject({ code: 'TOO_BUSY' })
})

for (const mode of ['atomic', 'run'] as const) {
  test(`SC50: a delivery for which this process has no connection, ${mode}, comes again and is no failed attempt`, async () => {
    // A larger pool would have a spare connection for the claim.
    const single = new pg.Pool({ connectionString: database.url, max: 1 })
    onTestFinished(() => single.end())
    await single.query('select')
    const { once, hold } = narrow(single)
    const options = { scope: 'charge', key: (job: { order: string }) => job.order, mode }
    const facts = { own: [], nameOf: () => 'A job', dataOf: (job: object) => job, leaseMaxMs: 60_000 }
    const job = { order: randomUUID() }
    const delivery = () => deliver(once, guarded('test', options, facts), () => 'done', job, { waitMs: 0 })
    const release = await hold()
    expect(await delivery()).toMatchObject({ kind: 'again', error: { code: 'TOO_BUSY' } })
    await release()
    expect(await delivery()).toMatchObject({ kind: 'done', result: 'done', replayed: false })
  })
}
