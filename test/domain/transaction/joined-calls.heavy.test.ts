/** The claims of ./joined-claims.ts on each kind of pool. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { pglitePool } from '../../support/harnesses/pglite.ts'
import { fresh, joinedClaims, shopOn } from './joined-claims.ts'

const database = await migratedDatabase()
const open = (options: pg.PoolConfig = {}) => new pg.Pool({ connectionString: database.url, ...options })
const pools = {
  plain: open(),
  guarded: guardedPool(open({ pipeline: true })),
  PGlite: pglitePool({ pipeline: false }),
}
const single = guardedPool(open({ max: 1 }))
beforeAll(() => postgres(pools.PGlite).migrate(), 180_000)
afterAll(async () => {
  await Promise.all([single, ...Object.values(pools)].map((pool) => pool.end()))
  await database.drop()
})

describe.for(Object.entries(pools))('on a %s pool', ([, pool]) => joinedClaims(postgres(pool)))

test('a start needs no second connection, even for a weak key', async () => {
  const { once, pay, job } = shopOn(postgres(single), { weakKeys: 'refuse' })
  const order = (n: number) =>
    once.transaction(fresh(), async () => {
      await single.query('select 1')
      await expect(pay.start(job('1'))).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_INVALID' })
      return await pay.start(job(`order ${n}`))
    })
  const orders = await Promise.all([1, 2, 3].map(order))
  expect(orders.map(({ value }) => value)).toEqual(['started', 'started', 'started'])
})

test('a start gives up if the other transaction does not end, and its work can go on', async () => {
  const { once, pay, job } = shopOn(postgres(pools.plain))
  const client = await pools.plain.connect()
  await client.query('begin')
  await pay.startIn(client, job('a'))
  const { value } = await once.transaction(fresh(), () => pay.start(job('a')).catch(({ code }) => String(code)))
  client.release(true)
  expect(value).toBe('OPERATION_IN_PROGRESS')
})

test('a handler that goes on after its time limit cannot start a job', async () => {
  const { once, pay, job, payments } = shopOn(postgres(pools.plain))
  let late: Promise<unknown> = Promise.resolve()
  const ended: Promise<unknown> = once
    .transaction(fresh(), () => (late = ended.then(() => pay.start(job('a')))), { timeoutMs: 100 })
    .catch(({ code }) => code)
  expect(await ended).toBe('TOO_BUSY')
  await expect(late).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
  expect(await payments()).toEqual([])
})

test('a job is rolled back with a savepoint on tx', async () => {
  const { once, pay, job, payments } = shopOn(postgres(pools.plain))
  await once.transaction(fresh(), async ({ tx }) => {
    await pay.start(job('before'))
    await tx.query('savepoint part')
    await pay.start(job('undone'))
    await tx.query('rollback to part')
  })
  expect(await payments()).toEqual(['before'])
})
