/**
 * `npx tsx scripts/docs/freeze-rows.ts BUILT PROGRAM FOLDER`: runs a program with the built package in the folder BUILT on an
 * empty database, and writes what it has stored to FOLDER/rows.sql. test/released/databases.test.ts loads that file.
 */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import pg from 'pg'
import { startPostgres } from '../../tools/services/postgres.ts'

const [built, program, folder] = process.argv.slice(2)
if (built === undefined || program === undefined || folder === undefined) throw new Error('give BUILT PROGRAM FOLDER')

const project = mkdtempSync(join(tmpdir(), 'effectively-once-rows-'))
mkdirSync(join(project, 'node_modules'))
symlinkSync(resolve(built), join(project, 'node_modules/effectively-once'))
symlinkSync(resolve('node_modules/pg'), join(project, 'node_modules/pg'))
copyFileSync(program, join(project, 'write.mjs'))

const server = await startPostgres({ forgetful: true })
const client = new pg.Client({ connectionString: server.url })
try {
  const env = { ...process.env, DATABASE_URL: server.url }
  execFileSync(process.execPath, ['write.mjs'], { cwd: project, env, stdio: 'inherit', timeout: 60_000 })
  await client.connect()
  writeFileSync(join(folder, 'rows.sql'), await dump(new Date().toISOString()))
} finally {
  await client.end()
  await server.stop()
  rmSync(project, { recursive: true })
}

async function dump(writtenAt: string): Promise<string> {
  const { rows: tables } = await client.query<{ name: string; columns: string[]; types: string[] }>(
    `select table_name as name, array_agg(column_name::text order by ordinal_position) as columns,
       array_agg(udt_name::text order by ordinal_position) as types
     from information_schema.columns join information_schema.tables using (table_schema, table_name)
     where table_schema = 'effectively_once' and table_type = 'BASE TABLE' group by 1 order by 1`,
  )
  const lines = [
    `-- Written at ${writtenAt}. Never changed: databases have such rows.`,
    '-- pg_temp.at(ms) is an instant that many milliseconds after the writing, which the loader places ten minutes ago.',
  ]
  for (const { name, columns, types } of tables) {
    const values = columns.map((column, at) => literalOf(column, types[at], writtenAt))
    const { rows } = await client.query<{ row: string }>(
      `select concat_ws(',', ${values.join(', ')}) as row from effectively_once.${name}`,
    )
    if (rows.length === 0) continue
    lines.push(
      `insert into effectively_once.${name} (${columns.map(pg.escapeIdentifier).join(',')}) overriding system value values`,
      `${rows.map(({ row }) => `(${row})`).join(',\n')};`,
    )
  }
  const { rows: sequences } = await client.query<{ line: string }>(
    `select format('select setval(%L, %s);', schemaname || '.' || sequencename, last_value) as line
     from pg_sequences where schemaname = 'effectively_once' and last_value is not null order by 1`,
  )
  return `${[...lines, ...sequences.map(({ line }) => line)].join('\n')}\n`
}

/** An expression that gives the SQL for a column's value. */
function literalOf(name: string, type: string | undefined, writtenAt: string): string {
  const column = pg.escapeIdentifier(name)
  const unless = (condition: string, text: string) =>
    `case when ${condition} then ${text} else quote_nullable(${column}) end`
  if (type === 'timestamptz') {
    const ms = `round(extract(epoch from ${column} - '${writtenAt}') * 1000)`
    return unless(`isfinite(${column})`, `'pg_temp.at(' || ${ms} || ')'`)
  }
  // With the id of the writer's cluster, a relay would take the loaded database for a copy.
  if (name === 'system_identifier') return unless(`${column} is not null`, `'(pg_control_system()).system_identifier'`)
  return `quote_nullable(${column})`
}
