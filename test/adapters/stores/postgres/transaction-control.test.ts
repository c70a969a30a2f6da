/** Statements that begin or end a transaction are not sent on `tx`; savepoints are. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { transactionControl } from '../../../../src/adapters/stores/postgres/transaction/transaction-control.ts'
import { createOnce } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'

describe('finding transaction control', () => {
  test.each([
    ['begin', 'begin'],
    ['  BEGIN ISOLATION LEVEL serializable', 'begin'],
    ['start transaction read only', 'start'],
    ['COMMIT;', 'commit'],
    ['commit and chain', 'commit'],
    ["commit prepared 'x'", 'commit'],
    ['end', 'end'],
    ['abort', 'abort'],
    ['rollback', 'rollback'],
    ['rollback work', 'rollback'],
    ['rollback and chain', 'rollback'],
    ["prepare transaction 'x'", 'prepare'],
    ['-- a note\ncommit', 'commit'],
    ['/* one /* in */ another */ commit', 'commit'],
    ["insert into a values ('x'); commit", 'commit'],
    ["select 'it''s'; commit; begin", 'commit'],
    ["select e'\\''; rollback", 'rollback'],
    ['select $a$;$a$; end', 'end'],
    [';;\n ; abort;', 'abort'],
    ['create function f() returns int begin atomic select case when true then 1 end; end; commit', 'commit'],
    ['create table spans (begin date, until date); commit', 'commit'],
    ["select case when true then 'a' else'\\' end; commit; select '1'", 'commit'],
    ['create function f() returns int begin atomic select t.case from t; end; commit', 'commit'],
    ['create view v as select begin atomic from spans; commit', 'commit'],
    ["select e'a' -- continued\n'\\''; commit; --'", 'commit'],
    ['select 1 as a$$; commit; select 2 as b$$', 'commit'],
  ])('%s is control', (text, word) => {
    expect(transactionControl(text)).toBe(word)
  })

  test.each([
    'select 1',
    'savepoint a',
    'release savepoint a',
    'rollback to a',
    'rollback to savepoint a',
    'rollback work to savepoint a',
    'ROLLBACK TRANSACTION TO a;',
    'prepare plan as select 1',
    'set transaction read only',
    'select \'commit\'; select "commit"; select $$;commit$$; select $tag$ ; commit; $tag$',
    'select 1; -- commit',
    'select 1; /* ; commit /* ; commit */ ; commit */',
    'insert into "begin" values (1); update commits set "end" = 1',
    'do $$ begin perform 1; end $$',
    'create or replace function f(a int) returns int begin atomic select a; select case when a > 0 then 1 else 2 end; end',
    'create procedure p() begin atomic select t.end from t; select 1; end',
    'create procedure p() begin atomic end',
    'create table t (a int); create index on t (a)',
    'select 1 as commit',
    'with begin as (select 1) select * from begin',
    '',
  ])('%s is none', (text) => {
    expect(transactionControl(text)).toBeUndefined()
  })

  test('a text of some megabytes is read in one go', () => {
    const rows = Array.from({ length: 100_000 }, (_, n) => `('it''s; commit', ${n})`).join(',')
    expect(transactionControl(`insert into t values ${rows};`)).toBeUndefined()
    expect(transactionControl(`insert into t values ${rows}; commit`)).toBe('commit')
  })
})

describe.each([{ pipeline: true }, { pipeline: false }])('on tx of a pool with %o', (options) => {
  let database: Awaited<ReturnType<typeof migratedDatabase>>
  let pool: pg.Pool
  beforeAll(async () => {
    database = await migratedDatabase()
    pool = new pg.Pool({ connectionString: database.url, ...options })
    await pool.query('create table orders (ref text)')
  })
  afterAll(async () => {
    await pool.end()
    await database.drop()
  })

  const orders = async (ref: string): Promise<number> =>
    (await pool.query('select count(*)::int as n from orders where ref = $1', [ref])).rows[0].n

  test.each(['first', 'later'])(
    'a nested transaction of a query builder leaves nothing, sent as %s statement',
    async (place) => {
      const once = createOnce({ store: postgres(pool) })
      const run = () =>
        once.transaction({ scope: 'shop', key: place, payload: null }, async ({ tx }) => {
          if (place === 'later') await tx.query('insert into orders values ($1)', [place])
          // As Drizzle and Kysely do.
          await tx.query('begin')
          await tx.query('insert into orders values ($1)', [place])
          await tx.query('commit')
          return 'done'
        })
      for (const _ of [1, 2]) {
        await expect(run()).rejects.toMatchObject({
          code: 'NOT_A_TRANSACTION',
          message: expect.stringContaining('BEGIN was not sent'),
        })
      }
      expect(await orders(place)).toBe(0)
    },
  )

  test('a refused statement answers a callback, a query object and a promise alike, and the work can go on', async () => {
    const once = createOnce({ store: postgres(pool) })
    const refused = { code: 'NOT_A_TRANSACTION' }
    const outcome = await once.transaction({ scope: 'shop', key: 'styles', payload: null }, async ({ tx }) => {
      await expect(tx.query({ text: 'commit' })).rejects.toMatchObject(refused)
      const told = await new Promise((resolve) => {
        tx.query('rollback', (error: unknown) => resolve(error))
      })
      expect(told).toMatchObject(refused)
      const toldObject = await new Promise((resolve) => {
        tx.query(new pg.Query('commit', (error: unknown) => resolve(error)))
      })
      expect(toldObject).toMatchObject(refused)
      // There is no listener for the error.
      tx.query(new pg.Query('commit'))
      await tx.query('savepoint a')
      await tx.query("insert into orders values ('styles')")
      await tx.query('rollback to a')
      await tx.query("insert into orders values ('styles')")
      await tx.query('release a')
      return 'done'
    })
    expect(outcome).toMatchObject({ value: 'done', replayed: false })
    expect(await orders('styles')).toBe(1)
  })
})
