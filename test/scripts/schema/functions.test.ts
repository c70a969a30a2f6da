import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { functionProblems } from '../../../scripts/schema/callers.ts'
import { compileFunctions, readCatalog, SCHEMA } from '../../../scripts/schema/catalog.ts'
import { runMigrations } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import { createDatabase } from '../../support/database.ts'

const defined = (form: string, body = 'select 1', language = 'sql') =>
  `create or replace function :schema.${form} returns integer language ${language} as $$ ${body} $$;\n`

/** A schema whose migrations have made `released`, and whose source files hold `sql`. */
async function installed(released: string, sql: string) {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query(`create schema :schema; ${released}`.replaceAll(':schema', SCHEMA))
  await runMigrations(pool, [], { schema: SCHEMA }, { revision: 1, checksum: 'a', sql })
  return { pool, catalog: await readCatalog(pool) }
}

test('each function has a source and a caller, or is listed as retired', async () => {
  const { catalog } = await installed(
    defined('old()', 'select 2') + defined('first(integer)'),
    defined('first()', 'select :schema.second()') + defined('second()') + defined('idle()'),
  )
  const problems = (statements: string, ...retired: string[]) =>
    functionProblems(catalog, `select :schema.functions_revision(), :schema.first()\n${statements}`, retired).map(
      (problem) => problem.split(':')[0],
    )
  expect(problems('-- not :schema.idle()')).toEqual([
    'first/1 has no source file',
    'idle/0 is called by nothing',
    'old/0 has no source file',
  ])
  const retired = ['first/1', 'idle/0', 'old/0']
  expect(problems('', ...retired)).toEqual([])
  expect(problems('select :schema.old()', ...retired)).toEqual(['old is called, but has no source file'])
  expect(problems('', ...retired, 'old/1')).toEqual([expect.stringMatching(/^old\/1 .* not in the database/)])
})

test('a body may call a function that is defined after it', async () => {
  const { pool, catalog } = await installed('', defined('first()', 'select :schema.second()') + defined('second()'))
  await expect(compileFunctions(pool, catalog)).resolves.toBeUndefined()
})

test.for([
  ['sql', 'select nothing from pg_catalog.pg_class'],
  ['plpgsql', 'begin retrun 1; end'],
] as const)('a broken body of language %s is found', async ([language, body]) => {
  const { pool, catalog } = await installed('', defined('first()', body, language))
  await expect(compileFunctions(pool, catalog)).rejects.toThrow('the function first/0 is broken')
})
