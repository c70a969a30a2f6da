/** Deferred triggers and constraints in a work. ./same-as-plain.heavy.test.ts compares them with the plain pool in random programs. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, test, vi } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { TABLES } from './statements.ts'

const database = await migratedDatabase()
const pool = guardedPool(new pg.Pool({ connectionString: database.url, max: 1 }))
const once = createOnce({ store: postgres(pool) })
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const run = (work: (tx: pg.PoolClient) => Promise<unknown>) =>
  once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async ({ tx }) => void (await work(tx)))

async function inTransaction(...texts: readonly string[]): Promise<void> {
  const client = await pool.connect()
  try {
    for (const text of ['begin', ...texts, 'commit']) await client.query(text)
  } finally {
    client.release()
  }
}

// First, while the database has no deferred triggers but our own.
test('without deferred constraints and session state, a statement costs one savepoint and a transaction nothing', async () => {
  await pool.query('create table plain (n int)')
  const client = await pool.connect()
  const write = vi.spyOn((client as unknown as pg.Client).connection.stream, 'write')
  client.release()
  await run(async () => {
    await pool.query('insert into plain values (1)')
    await inTransaction('update plain set n = 2')
  })
  const sent = write.mock.calls.map(([bytes]) => String(bytes)).join('')
  write.mockRestore()
  const words = sent.match(/(?:release )?savepoint|insert into plain|update plain|set constraints/g)
  expect(words).toEqual([
    'savepoint',
    'insert into plain',
    'release savepoint',
    'savepoint',
    'update plain',
    'release savepoint',
  ])
})

test('a trigger that was created a moment ago runs once, at the COMMIT of its transaction and under its settings', async () => {
  await pool.query(TABLES)
  await run(async () => {
    for (const id of [1, 2, 3]) {
      await inTransaction(
        `select log_in('t${id}')`,
        `insert into invoices values (${id})`,
        `insert into lines values (${id}, 42)`,
      )
      const { rows } = await pool.query('select cents, tenant from invoices join notes using (id) where id = $1', [id])
      expect(rows).toEqual([{ cents: 42, tenant: `t${id}` }])
    }
  })
  expect((await pool.query('select last_value::int as n from firings')).rows).toEqual([{ n: 3 }])
})

test.for([
  ['a table', '', 'insert into children values (99)'],
  [
    'a temporary table',
    'create temp table twins (n int unique initially deferred) on commit drop',
    'insert into twins values (1), (1)',
  ],
  [
    'a partition',
    'create table parts (n int references parents initially deferred) partition by list (n); create table part partition of parts default',
    'insert into parts values (99)',
  ],
] as const)(
  'a single statement that breaks a deferred constraint of %s fails by itself',
  async ([, create, insert]) => {
    await run(async () => {
      if (create !== '') await pool.query(create)
      await expect(pool.query(insert)).rejects.toMatchObject({ code: expect.stringMatching(/^235/) })
    })
  },
)

test('the constraints of statements on tx stay deferred across single statements of the pool', async () => {
  await run(async (tx) => {
    await tx.query('insert into children values (7)')
    await pool.query('insert into notes (id) values (7)')
    await tx.query('insert into parents values (7)')
  })
  expect((await pool.query('select from children where parent = 7')).rowCount).toBe(1)
})

test('a constraint that shares its name with an immediate one is still checked at the COMMIT of the application', async () => {
  await pool.query(`
    create table checked (n int constraint twin check (n > 0));
    create table pair (n int constraint twin unique initially deferred)`)
  await run(() => expect(inTransaction('insert into pair values (1), (1)')).rejects.toMatchObject({ code: '23505' }))
})

test('a trigger that SET CONSTRAINTS has deferred runs while the foreign keys of its rows are still deferred', async () => {
  await pool.query(`
    create table orders (id int primary key);
    create table items (id int references orders deferrable);
    create table carts (id int);
    create function check_out() returns trigger language plpgsql as $$ begin
      insert into items values (new.id);
      insert into orders values (new.id);
      return null; end $$;
    create constraint trigger checking_out after insert on carts deferrable for each row execute function check_out()`)
  await run(() => inTransaction('set constraints all deferred', 'insert into carts values (1)'))
  expect((await pool.query('select id from items')).rows).toEqual([{ id: 1 }])
})
