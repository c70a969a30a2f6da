/** The rows of a whole PostgreSQL database as SQL. */
import pg from 'pg'
import { runMigrations } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import { shippedMigrations } from '../../../src/adapters/stores/postgres/schema/schema.ts'

const FILLED_BY_MIGRATIONS = ['migration', 'outbox_lane', 'secret', 'server_start']

/** With the values of the writer's server, the loaded database would be a copy, or a new server that needs a check. */
const OF_LOADING_SERVER: Readonly<Record<string, string>> = {
  system_identifier: '(pg_control_system()).system_identifier',
  cluster: '(pg_control_system()).system_identifier',
  started_ms: 'floor(extract(epoch from pg_postmaster_start_time()) * 1000)',
}

export async function dumpPostgres(client: pg.Client): Promise<string> {
  const writtenAt = new Date().toISOString()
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
    // With the writer's origin, the loaded database would be a copy.
    const kept = name === 'progress' ? `where (scope, name) <> ('effectively-once', 'origin')` : ''
    const { rows } = await client.query<{ row: string }>(
      `select concat_ws(',', ${values.join(', ')}) as row from effectively_once.${name} ${kept}`,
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

/** Fills an empty database with the tables up to the migration `newestFile`, and with rows that are `ageMs` old. */
export async function loadPostgres(pool: pg.Pool, rows: string, newestFile: number, ageMs: number): Promise<void> {
  const files = (await shippedMigrations()).filter(({ version }) => version <= newestFile)
  await runMigrations(pool, files)
  const replaced = FILLED_BY_MIGRATIONS.filter((name) => rows.includes(`into effectively_once.${name} (`))
  // The rows replace those of the table `migration`, so `migrate` compares today's files with the released checksums.
  await pool.query(`
    set local session_replication_role = replica;
    truncate ${replaced.map((name) => `effectively_once.${name}`).join()};
    create function pg_temp.at(ms bigint) returns timestamptz return now() + (ms - ${ageMs}) * interval '1 millisecond';
    ${rows}`)
}

/** An expression that gives the SQL for a column's value. */
function literalOf(name: string, type: string | undefined, writtenAt: string): string {
  const column = pg.escapeIdentifier(name)
  const unless = (condition: string, text: string) =>
    `case when ${condition} then ${text} else quote_nullable(${column}) end`
  if (type === 'timestamptz') {
    const ms = `round(extract(epoch from ${column} - '${writtenAt}') * 1000)`
    // The years 1900 and 1970 are states, which time does not move.
    return unless(`isfinite(${column}) and ${column} > '1971-01-01'`, `'pg_temp.at(' || ${ms} || ')'`)
  }
  const own = OF_LOADING_SERVER[name]
  if (own !== undefined) return unless(`${column} is not null`, pg.escapeLiteral(own))
  return `quote_nullable(${column})`
}
