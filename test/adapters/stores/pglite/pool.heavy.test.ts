import type pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { inboxCases } from '../../../../tools/conformance/store/inbox.cases.ts'
import { outboxCases } from '../../../../tools/conformance/store/outbox.cases.ts'
import { retentionCases } from '../../../../tools/conformance/store/retention.cases.ts'
import { eventually } from '../../../support/eventually.ts'
import { emptyPglitePool, pgliteHarness } from '../../../support/harnesses/pglite.ts'

const pool = emptyPglitePool({ pipeline: true })
const once = createOnce({ store: postgres(pool) })
const order = (key: string) =>
  once.transaction({ scope: ['orders'], key, payload: null }, async ({ tx }) => {
    const { rows } = await tx.query('insert into orders (customer) values ($1) returning id', [key])
    return rows[0]
  })

beforeAll(async () => {
  await once.migrate()
  await pool.query('create table orders (id int generated always as identity primary key, customer text)')
}, 180_000)
afterAll(() => pool.end())

test('migrate has installed the functions, and does not repeat that', async () => {
  expect((await pool.query('select * from effectively_once.functions_revision()')).rows).toHaveLength(1)
  expect(await once.migrate()).not.toHaveProperty('functions')
})

test('a guarded transaction runs once, and ten callers at once get its outcome', async () => {
  const operations = await Promise.all(Array.from({ length: 10 }, () => order('k-1')))
  expect(operations.filter(({ replayed }) => !replayed)).toHaveLength(1)
  expect(new Set(operations.map(({ value }) => JSON.stringify(value))).size).toBe(1)
})

test('a guarded pool runs deferred constraints in time, and a client cleans its session after the work', async () => {
  const guarded = guardedPool(pool)
  await guarded.query('create table twins (n int unique initially deferred)')
  const tenant = "select coalesce(current_setting('app.tenant', true), '') as tenant"
  const clients: pg.PoolClient[] = []
  await once.transaction({ scope: ['orders'], key: 'guarded', payload: null }, async () => {
    const client = await guarded.connect()
    clients.push(client)
    await client.query("set app.tenant = 'north'; set role pg_monitor")
    await expect(guarded.query('insert into twins values (1), (1)')).rejects.toMatchObject({ code: '23505' })
    expect((await guarded.query(tenant)).rows).toEqual([{ tenant: '' }])
  })
  for (const client of clients) {
    expect((await client.query(tenant)).rows).toEqual([{ tenant: 'north' }])
    await client.query('reset role; reset app.tenant').finally(() => client.release())
  }
  expect((await guarded.query(tenant)).rows).toEqual([{ tenant: '' }])
})

test('a statement on the pool does not run inside the open transaction of another client', async () => {
  const client = await pool.connect()
  await client.query('begin')
  await client.query(`insert into orders (customer) values ('rolled back')`)
  const concurrent = pool.query(`insert into orders (customer) values ('concurrent')`)
  await client.query('rollback')
  client.release()
  await concurrent
  const { rows } = await pool.query(`select customer from orders where customer in ('concurrent', 'rolled back')`)
  expect(rows).toEqual([{ customer: 'concurrent' }])
})

test('a statement that waits for its own transaction is refused with the reason', async () => {
  const client = await pool.connect()
  await client.query('begin')
  await expect(pool.query('select 1')).rejects.toThrow('another transaction has been open for 500 ms')
  await client.query('commit')
  client.release()
})

const sample = [inboxCases, outboxCases, retentionCases].flatMap((cases) =>
  cases.filter(({ name }) => !name.includes('transaction of a message')).slice(0, 2),
)

test.each(sample)('embedded, a sample of the conformance cases: $name', async (one) => {
  await one.run(pgliteHarness(pool), expect.unreachable)
})

test('a branch that outlives an inner rollback writes nothing, and the catch block does', async () => {
  const guarded = guardedPool(pool)
  const insert = (customer: string) => guarded.query('insert into orders (customer) values ($1)', [customer])
  let isOver = false
  let late: Promise<unknown> | undefined
  const undone = async () => {
    const client = await guarded.connect()
    await client.query('begin')
    late = eventually('the rollback is over', () => isOver).then(() => insert('branch late'))
    await client.query('rollback')
    client.release()
    throw new Error('sold out')
  }
  await once.transaction({ scope: 'orders', key: 'with-a-branch', payload: null }, async () => {
    await undone().catch(() => insert('branch caught'))
    isOver = true
    await expect(late).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
  })
  const { rows } = await pool.query("select customer from orders where customer like 'branch%'")
  expect(rows).toEqual([{ customer: 'branch caught' }])
})
