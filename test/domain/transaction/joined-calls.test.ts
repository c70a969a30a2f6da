/** `kind.start` inside a work. ./joined-calls.heavy.test.ts has the same claims on PostgreSQL and PGlite. */
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { guardedPool, outside as outsideOfPostgres, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, outside } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { FAILED, fresh, joinedClaims, shopOn } from './joined-claims.ts'

const database = await migratedDatabase()
const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
const store = postgres(pool)
afterAll(async () => {
  await pool.end()
  await database.drop()
})

describe('in memory', () => joinedClaims(memory()))

test('a job that is started in outside() survives the rollback, and both entry points export the same function', async () => {
  const { once, pay, job, payments } = shopOn(store)
  const failing = once.transaction(fresh(), async () => {
    await pay.start(job('joined'))
    await outside(() => pay.start(job('outside')))
    throw FAILED
  })
  await expect(failing).rejects.toBe(FAILED)
  expect(await payments()).toEqual(['outside'])
  expect(outsideOfPostgres).toBe(outside)
})

test('a kind joins the work of another once on the same pool and schema, and of no other store', async () => {
  const [same, other] = [shopOn(postgres(pool)), shopOn(memory())]
  const failing = createOnce({ store }).transaction(fresh(), async () => {
    for (const { pay, job } of [same, other]) await pay.start(job('a'))
    throw FAILED
  })
  await expect(failing).rejects.toBe(FAILED)
  expect([await same.payments(), await other.payments()]).toEqual([[], ['a']])
  expect(postgres(pool, { schema: 'other' }).identity).not.toBe(store.identity)
})

test('a start tries again while another transaction holds its key', async () => {
  let busy = 0
  const enqueueIn: typeof store.jobs.enqueueIn = async (...given) => {
    const answer = await store.jobs.enqueueIn(...given)
    if (answer === 'busy') busy += 1
    return answer
  }
  const { once, pay, job } = shopOn({ ...store, jobs: withOverrides(store.jobs, { enqueueIn }) })
  const client = await pool.connect()
  await client.query('begin')
  await pay.startIn(client, job('a'))
  const second = once.transaction(fresh(), () => pay.start(job('a')))
  await eventually('the key was busy', () => busy > 0)
  await client.query('commit')
  client.release()
  expect((await second).value).toBe('exists')
})

test('a work that finds its job does not hold up other starts of it', async () => {
  const { once, pay, job } = shopOn(store)
  await pay.start(job('a'))
  const { value } = await once.transaction(fresh(), async () => [
    await pay.start(job('a')),
    await outside(() => pay.start(job('a'))),
  ])
  expect(value).toEqual(['exists', 'exists'])
})

test('a job that onEvent starts is not rolled back with the work that caused the warning', async () => {
  const { pay, job, payments } = shopOn(store)
  let started: Promise<unknown> | undefined
  const once = createOnce({ store, onEvent: () => (started ??= pay.start(job('alert'))) })
  const weak = { ...job('1'), payload: null }
  const failing = once.transaction(fresh(), ({ tx }) =>
    once
      .in(tx)
      .claim(weak)
      .then(() => Promise.reject(FAILED)),
  )
  await expect(failing).rejects.toBe(FAILED)
  await started
  expect(await payments()).toEqual(['alert'])
})

describe('on a guarded pool', () => {
  const inOwnTransaction = async (end: 'commit' | 'rollback', call: () => Promise<unknown>) => {
    const client = await pool.connect()
    await client.query('begin')
    await call()
    await client.query(end)
    client.release()
  }

  test("a job commits with the application's own transaction, whose rollback fails the work", async () => {
    const { once, pay, job, payments } = shopOn(store)
    const order = (end: 'commit' | 'rollback') =>
      once.transaction(fresh(), () => inOwnTransaction(end, () => pay.start(job(end))))
    await order('commit')
    await expect(order('rollback')).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    expect(await payments()).toEqual(['commit'])
  })

  test('failing queries at the same time undo no job', async () => {
    const { once, pay, job, payments } = shopOn(store)
    // A single start may slip between two queries.
    const keys = Array.from({ length: 20 }, (_, at) => `order-${10 + at}`)
    for (const key of keys) {
      await once.transaction(fresh(), async () => {
        let isStarted = false
        const starting = pay.start(job(key)).finally(() => (isStarted = true))
        do await pool.query('select 1 / 0').catch(() => {})
        while (!isStarted)
        return await starting
      })
    }
    expect(await payments()).toEqual(keys)
  })

  test('a start that follows a query which is not awaited commits with the work', async () => {
    const { once, pay, job, payments } = shopOn(store)
    await once.transaction(fresh(), () => void pool.query('select 1').then(() => pay.start(job('a'))))
    expect(await payments()).toEqual(['a'])
  })
})
