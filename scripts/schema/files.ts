/** Turns the types and tables of a catalog into the files of schema/, written as a migration would write them. */
import { type Catalog, type Definition, SCHEMA, type Table } from './catalog.ts'

/** The first match decides. An index or a trigger stands with its table. */
const PARTS: Readonly<Record<string, RegExp>> = {
  repair: /^(audit|undo)(_|$)/,
  server: /^(doubt|server_)/,
  operation: /^(operation|route|secret)(_|$)/,
  job: /^job_/,
  step: /^(step|unaccounted)(_|$)/,
  outbox: /^outbox(_|$)/,
  inbox: /^inbox(_|$)/,
  ledger: /^ledger_/,
}
const OTHERS = 'shared'
const HEAD = '-- Written by `npm run schema` from sql/postgres. To change it, add a migration.'

type Comments = ReadonlyMap<string, readonly string[]>

export function filesOf(catalog: Catalog, comments: Comments): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  const add = (name: string, lines: readonly string[]): void => {
    const file = `${Object.keys(PARTS).find((part) => PARTS[part]?.test(name)) ?? OTHERS}.sql`
    const text = lines.join('\n').replaceAll(new RegExp(`"${SCHEMA}"|${SCHEMA}`, 'g'), ':schema')
    files.set(file, `${files.get(file) ?? `${HEAD}\n`}\n${text.replaceAll(':::schema', ':: :schema')}\n`)
  }
  const above = (kind: string, name: string) => comments.get(`${kind} ${name}`) ?? []
  const statement = (kind: string, { name, sql }: Definition) => [...above(kind, name), `${inOurStyle(sql)};`]

  for (const type of catalog.types) add(type.name, statement('type', type))
  for (const table of catalog.tables) {
    add(table.name, [...above('table', table.name), ...tableLines(table, comments)])
    for (const index of table.indexes) add(table.name, statement('index', index))
    for (const trigger of table.triggers) add(table.name, statement('trigger', trigger))
  }
  return files
}

function tableLines({ name, isUnlogged, options, comment, columns, constraints }: Table, comments: Comments): string[] {
  const members = [...columns, ...constraints].map((member) =>
    [...(comments.get(`${name}.${member.name}`) ?? []), inOurStyle(member.sql)].map((line) => `  ${line}`).join('\n'),
  )
  return [
    `create ${isUnlogged ? 'unlogged ' : ''}table :schema.${name} (`,
    members.join(',\n'),
    options === null ? ');' : `) with (${options.join(', ')});`,
    ...(comment === null ? [] : [`comment on table :schema.${name} is ${comment};`]),
  ]
}

/** Lower case outside quotes, and the short names of types. */
function inOurStyle(sql: string): string {
  return sql.replaceAll(
    /('[^']*'|"[^"]*")|[^'"]+/g,
    (text, quoted?: string) =>
      quoted ?? text.toLowerCase().replaceAll('timestamp with time zone', 'timestamptz').replace(' using btree', ''),
  )
}
