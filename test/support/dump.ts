/** Searches every column of every table of a database for a text, in each form in which a column could hold it. */
import type pg from 'pg'

/** Base64 depends on the offset of the text. The characters at both ends also depend on its neighbours, so they are cut off. */
function base64Forms(bytes: Buffer): string[] {
  return [0, 1, 2].map((offset) =>
    Buffer.concat([Buffer.alloc(offset), bytes])
      .toString('base64')
      .replace(/=+$/, '')
      .slice([0, 2, 3][offset], -1),
  )
}

function formsOf(text: string): string[] {
  const bytes = Buffer.from(text)
  const once = [text, ...base64Forms(bytes)]
  // A bytea column is read as hex, and it may hold base64.
  return [
    ...once,
    ...once.map((form) => Buffer.from(form).toString('hex')),
    ...base64Forms(Buffer.from(bytes.toString('hex'))),
  ]
}

/** The columns that contain `text`, as `table.column`. */
export async function columnsWith(db: Pick<pg.Pool, 'query'>, text: string): Promise<string[]> {
  const { rows: tables } = await db.query<{ name: string; label: string }>(
    `select format('%I.%I', schemaname, tablename) as name, tablename as label from pg_tables
     where schemaname not in ('pg_catalog', 'information_schema')`,
  )
  const all = tables.map(({ name, label }) => `select '${label}' as label, to_jsonb(t) as row from ${name} t`)
  const { rows } = await db.query<{ found: string }>(
    `select distinct label || '.' || key as found from (${all.join(' union all ')}) dump, jsonb_each_text(dump.row)
     where value like any($1) order by found`,
    [formsOf(text).map((form) => `%${form}%`)],
  )
  return rows.map(({ found }) => found)
}
