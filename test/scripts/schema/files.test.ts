import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { uncalledFunctions } from '../../../scripts/schema/callers.ts'
import { readCatalog, SCHEMA } from '../../../scripts/schema/catalog.ts'
import { commentsOf } from '../../../scripts/schema/comments.ts'
import { filesOf } from '../../../scripts/schema/files.ts'
import { createDatabase } from '../../support/database.ts'

const MIGRATIONS = {
  '0001_first.sql': `create table :schema.job_row (
  id integer primary key,
  gone text
);
-- Counts.
create function :schema.job_inner() returns integer language sql as $$ select 1 $$;
create function :schema.job_outer() returns integer language sql as $$ select :schema.job_inner() $$;
create function :schema.job_old() returns integer language sql as $$ select 0 $$;`,
  '0002_second.sql': `alter table :schema.job_row
  -- Why it waits.
  add column reason text default 'NOT YET',
  drop column gone;
create or replace function :schema.job_inner() returns integer language sql as $$ select 2 $$;
alter function :schema.job_inner() set lock_timeout = '2s';`,
}

async function catalogAfter(...texts: readonly string[]) {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query(['create schema :schema;', ...texts].join('\n').replaceAll(':schema', SCHEMA))
  return await readCatalog(pool)
}

test('a file has the last definition of each object with its comments, and makes the same schema again', async () => {
  const catalog = await catalogAfter(...Object.values(MIGRATIONS))
  const uncalled = uncalledFunctions(catalog, '-- not :schema.job_old()\nselect :schema.job_outer()')
  expect([...uncalled]).toEqual(['job_old'])
  const text = filesOf(catalog, commentsOf(MIGRATIONS), uncalled).get('job.sql') ?? ''
  expect(text).toContain("  -- Why it waits.\n  reason text default 'NOT YET'::text,")
  expect(text).toContain('\n\n-- From 0002_second.sql\n-- Counts.\ncreate')
  expect(text).toMatch(/OLDER RELEASES ONLY.*\ncreate or replace function :schema\.job_old\(/)
  expect(text).not.toMatch(/select 1|gone/)
  expect(await catalogAfter(text)).toEqual(catalog)
})

test('an object that the files would leave out is an error', async () => {
  await expect(catalogAfter('create view :schema.states as select 1')).rejects.toThrow('cannot read the view')
})

const defined = (comment: string, parameters = '') =>
  `-- ${comment}\ncreate or replace function :schema.f(\n${parameters}) returns integer language sql as $$ select 1 $$;`

test('each form of a function has only its newest comment', () => {
  const files = {
    '0001_a.sql': defined('Old.'),
    '0002_b.sql': defined('New.'),
    '0003_c.sql': defined('Long.', 'p_id uuid'),
  }
  expect([...commentsOf(files).values()]).toEqual([
    ['-- From 0002_b.sql', '-- New.'],
    ['-- From 0003_c.sql', '-- Long.'],
  ])
})

test.for(['Also sums.', 'As in 0001, and sums.'])('the comment "%s" needs a whole one in its place', (comment) => {
  const files = { '0001_a.sql': defined('Counts.'), '0002_b.sql': defined(comment) }
  expect(() => commentsOf(files)).toThrow('describes only a change')
  expect([...commentsOf(files, { '0002 f': 'Counts and sums.' }).values()]).toEqual([
    ['-- From 0002_b.sql', '-- Counts and sums.'],
  ])
})
