import { expect, test } from 'vitest'
import { nameOfWrite } from '../../../../src/adapters/stores/postgres/transaction/write-detection.ts'

test.for<[string, string | undefined]>([
  ["INSERT\n INTO queue(email) VALUES ('ada')", 'insert into queue'],
  ['UPDATE ONLY "public"."Order Item" SET a = 1', 'update "public"."Order Item"'],
  [
    "/* update ada */ with old as (select 'delete from ada' from a for update skip locked) delete from b",
    'delete from b',
  ],
  ['insert into a values (1) on conflict (id) do update set b = 2', 'insert into a'],
  ['call settle($1)', 'call settle'],
  ['select book($$ update ada $$)', undefined],
])('the write in %j is named %j', ([text, name]) => {
  expect(nameOfWrite(text)).toBe(name)
})
