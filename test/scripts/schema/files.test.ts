import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { readCatalog, SCHEMA } from '../../../scripts/schema/catalog.ts'
import { commentsOf } from '../../../scripts/schema/comments.ts'
import { filesOf } from '../../../scripts/schema/files.ts'
import { createDatabase } from '../../support/database.ts'

const MIGRATIONS = {
  '0001_first.sql': `-- Counts.
create table :schema.job_row (
  id integer primary key,
  gone text
);`,
  '0002_second.sql': `alter table :schema.job_row
  -- Why it waits.
  add column reason text default 'NOT YET',
  drop column gone;`,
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
  const text = filesOf(catalog, commentsOf(MIGRATIONS)).get('job.sql') ?? ''
  expect(text).toContain("  -- Why it waits.\n  reason text default 'NOT YET'::text,")
  expect(text).toContain('\n\n-- From 0001_first.sql\n-- Counts.\ncreate')
  expect(text).not.toContain('gone')
  expect(await catalogAfter(text)).toEqual(catalog)
})

test('an object that the files would leave out is an error', async () => {
  await expect(catalogAfter('create view :schema.states as select 1')).rejects.toThrow('cannot read the view')
})
