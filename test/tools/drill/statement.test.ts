import { expect, test } from 'vitest'
import { lasts, ownName, statementLabel } from '../../../tools/drill/wire/statement.ts'

test.each([
  ['BEGIN ISOLATION LEVEL SERIALIZABLE', 'BEGIN'],
  ['start transaction', 'BEGIN'],
  ['commit', 'COMMIT'],
  ['rollback', 'ROLLBACK'],
  ['savepoint "s1"', 'savepoint s1'],
  ['SAVEPOINT "562b5892-1f32-4fcc-a208-69574cb52a6f-sp-1";', 'savepoint'],
  ['do $$ begin update a set b = 1; delete from c; end $$', 'update a'],
  ['rollback to savepoint s1', 'rollback to'],
  ['/* a note */ INSERT INTO "public"."orders" (a) VALUES (\'x; y\')', 'insert into public.orders'],
  ['select * from users where id = 7 for update', 'select from users for update'],
  ['select extract(epoch from made_at - now()) from orders', 'select from orders'],
  ['select a is distinct from $1, (select max(b) from old) from new', 'select from old'],
  ['select pg_notify($1, $2)', 'select pg_notify'],
  ['update only jobs set state = $1', 'update jobs'],
  ['with made as (insert into a values (1) returning b) update c set d = 1', 'insert into a'],
  ['begin; select 1', 'BEGIN; select 1'],
  ['/* effectively-once:operation.gate */ select case when a then 1 end', 'select operation.gate'],
  ['/* shop:orders.gate */ select case when a then 1 end', 'select case when a'],
  ['', 'empty statement'],
])('the name of %j is %j', (text, label) => {
  expect(statementLabel(text)).toBe(label)
})

test('the own name of a statement is its first comment of one word', () => {
  expect(ownName('/* shop:orders.add */ insert into orders values (1) /* other */')).toBe('shop:orders.add')
  expect(ownName('/* a note */ select 1')).toBeUndefined()
})

test.each([
  ['INSERT 0 1', 'insert into a values (1)', true],
  ['INSERT 0 0', 'insert into a values (1) on conflict do nothing', false],
  ['UPDATE 2', 'update a set b = 1', true],
  ['SELECT 1', 'select count(*) from a where b in (1, 2)', false],
  ['SELECT 1', 'select nextval($1)', true],
  ['COMMIT', 'commit', true],
  ['ROLLBACK', 'commit', false],
  ['SET', 'set time zone utc', false],
  ['CREATE TABLE', 'create table a (b int)', true],
])('%j of %j lasts: %j', (tag, text, expected) => {
  expect(lasts(tag, text)).toBe(expected)
})

test('a row lock inside `with` does not name the statement', () => {
  const text = 'with due as (select id from jobs for update skip locked) update jobs set taken = true from due'
  expect(statementLabel(text)).toBe('update jobs')
})

test("the function around Sequelize's `findOrCreate` is named by its insert", () => {
  const text = `CREATE OR REPLACE FUNCTION pg_temp.testfunc(OUT response "events", OUT caught text) RETURNS RECORD AS $func_1a$
    BEGIN INSERT INTO "events" ("id") VALUES ('e') RETURNING * INTO response;
    EXCEPTION WHEN unique_violation THEN GET STACKED DIAGNOSTICS caught = PG_EXCEPTION_DETAIL; END $func_1a$ LANGUAGE plpgsql;
    SELECT (testfunc.response)."id" FROM pg_temp.testfunc(); DROP FUNCTION IF EXISTS pg_temp.testfunc();`
  expect(statementLabel(text)).toBe('insert into events')
})

test('a savepoint of Knex has the same name on every try', () => {
  expect(['SAVEPOINT trx3;', 'SAVEPOINT trx12;'].map(statementLabel)).toEqual(['savepoint', 'savepoint'])
})
