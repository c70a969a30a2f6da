/** Tokens of earlier releases name statements of this package by labels that have changed since. */
import { expect, inject, test } from 'vitest'
import * as marks from '../../../src/adapters/stores/postgres/inbox/marks.sql.ts'
import * as waiting from '../../../src/adapters/stores/postgres/inbox/waiting.sql.ts'
import * as changes from '../../../src/adapters/stores/postgres/job/changes.sql.ts'
import * as claims from '../../../src/adapters/stores/postgres/job/claims.sql.ts'
import * as leases from '../../../src/adapters/stores/postgres/job/leases.sql.ts'
import * as queue from '../../../src/adapters/stores/postgres/job/queue.sql.ts'
import * as steps from '../../../src/adapters/stores/postgres/job/steps.sql.ts'
import * as progress from '../../../src/adapters/stores/postgres/job/stream-and-schedule-progress.sql.ts'
import * as operation from '../../../src/adapters/stores/postgres/operation/operation.sql.ts'
import * as transaction from '../../../src/adapters/stores/postgres/transaction/transaction.sql.ts'
import { formerLabels } from '../../../tools/drill/wire/former-labels.ts'
import { statementLabel } from '../../../tools/drill/wire/statement.ts'
import { DRILL_MS, drillWindow, statement } from './verdicts.ts'

const SCHEMA = '"shop"'

test(
  'a token with the earlier label of the gate kills the process at the gate',
  async () => {
    const { passed, windows } = await drillWindow(
      'operation',
      { fault: 'kill', at: statement('select effectively_once.gate', 'before') },
      { databaseUrl: inject('postgresUrl'), throwAway: 'postgres', workers: 1 },
    )
    expect(windows[0]?.run?.traces[0]?.struckAt?.label).toBe('select operation.gate')
    expect(passed).toBe(true)
  },
  DRILL_MS,
)

test.each<[string, (values: never) => { readonly text: string }]>([
  ['select shop.gate', operation.statements(SCHEMA).gate],
  ['select shop.open', operation.statements(SCHEMA).open],
  ['select o.id, o.token, o.state,', operation.statements(SCHEMA).lookup],
  ['select shop.step_gate', steps.statements(SCHEMA).gate],
  ['select shop.step_seal', steps.statements(SCHEMA).sealStep],
  ['select r.standby, s.name, s.position,', steps.statements(SCHEMA).steps],
  ['select shop.enqueue', queue.statements(SCHEMA).enqueueIn],
  ['select shop.effect_resolve', changes.statements(SCHEMA).change],
  ['select o.id, o.scope, o.state,', leases.statements(SCHEMA).find],
  ['select s.standby, s.now_ms, p.number::text', progress.statements(SCHEMA).progressRead],
  ['select case when pg_catalog.pg_current_xact_id_if_assigned()', transaction.statements(SCHEMA).seal],
  ['update shop.operation', claims.statements(SCHEMA).claimDue],
  ['select shop.job_keep_digests', queue.statements(SCHEMA).replace],
  ['select shop.job_keep_digests', queue.statements(SCHEMA).latest],
  ['select shop.job_end', changes.statements(SCHEMA).change],
  ['select from shop.job_latest', changes.statements(SCHEMA).change],
  ['update shop.unaccounted', changes.statements(SCHEMA).change],
  ['select job.signal', changes.statements(SCHEMA).change],
  ['update shop.inbox_waiting', waiting.statements(SCHEMA).claimDue],
  ['select from shop.inbox_waiting', marks.statements(SCHEMA).openUnmarked],
])('%j still names its statement', (label, make) => {
  expect(formerLabels(make({} as never).text)).toContain(label)
})

test('a statement of the user has no former label', () => {
  expect(formerLabels('/* shop:operation.gate */ select case when a then "shop".gate() end')).toEqual([])
})

test('a row lock inside `with` does not name the statement, and its earlier label still does', () => {
  const text = 'with due as (select id from jobs for update skip locked) update jobs set taken = true from due'
  expect(statementLabel(text)).toBe('update jobs')
  expect(formerLabels(text)).toEqual(['update skip'])
})

test("the function around Sequelize's `findOrCreate` is named by its insert, and its earlier label still names it", () => {
  const text = `CREATE OR REPLACE FUNCTION pg_temp.testfunc(OUT response "events", OUT caught text) RETURNS RECORD AS $func_1a$
    BEGIN INSERT INTO "events" ("id") VALUES ('e') RETURNING * INTO response;
    EXCEPTION WHEN unique_violation THEN GET STACKED DIAGNOSTICS caught = PG_EXCEPTION_DETAIL; END $func_1a$ LANGUAGE plpgsql;
    SELECT (testfunc.response)."id" FROM pg_temp.testfunc(); DROP FUNCTION IF EXISTS pg_temp.testfunc();`
  expect(statementLabel(text)).toBe('insert into events')
  expect(formerLabels(text)).toEqual(['insert into events; exception when unique_violation then; CO'])
})

test('a savepoint of Knex has the same name on every try, and its earlier label still names it', () => {
  expect(['SAVEPOINT trx3;', 'SAVEPOINT trx12;'].map(statementLabel)).toEqual(['savepoint', 'savepoint'])
  expect(formerLabels('SAVEPOINT trx3;')).toEqual(['savepoint trx3'])
})
