/** Turns a catalog into the files of schema/, written as a migration would write them. */
import { type Catalog, type Definition, type Routine, SCHEMA, type Table } from './catalog.ts'
import { functionKey } from './comments.ts'

/** The first match decides. An index or a trigger stands with its table. */
const PARTS: Readonly<Record<string, RegExp>> = {
  repair: /^(audit|undo|repair|provisional)(_|$)|^(operation|require)_version$/,
  move: /^(renumber|cluster_id|origin|copy|is_copy|is_original|refuse_copy|doubt)|sequence/,
  server: /^server_/,
  operation: /^(operation|route|secret|gate|claim|fit)(_|$)/,
  job: /^job_/,
  step: /^(step|effect|unaccounted)(_|$)/,
  outbox: /^(outbox|enqueue|log_is_flushed)(_|$)/,
  inbox: /^inbox(_|$)/,
  ledger: /^ledger_/,
}
const OTHERS = 'shared'
const HEAD = '-- Written by `npm run schema` from sql/postgres. To change it, add a migration.'
const UNCALLED = '-- OLDER RELEASES ONLY: this release does not call it.'

type Comments = ReadonlyMap<string, readonly string[]>

export function filesOf(
  catalog: Catalog,
  comments: Comments,
  uncalled: ReadonlySet<string>,
): ReadonlyMap<string, string> {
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
  for (const routine of catalog.functions) {
    const marker = uncalled.has(routine.name) ? [UNCALLED] : []
    const comment = comments.get(functionKey(routine.name, routine.sql)) ?? []
    add(routine.name, [...comment, ...marker, functionText(routine)])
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

function functionText({ sql, body }: Routine): string {
  const bodyAt = sql.lastIndexOf(body)
  const head = inOurStyle(sql.slice(0, bodyAt))
    .replaceAll('\n ', '\n  ')
    .replaceAll(/^.{121,}/gm, wrapped)
  return `${head}${sql.slice(bodyAt).trimEnd()};`
}

/** Breaks a long list of parameters after its commas. */
function wrapped(line: string): string {
  return line.replaceAll(/(.{90,}?,) /g, '$1\n    ')
}

/** Lower case outside quotes, and the short names of types. */
function inOurStyle(sql: string): string {
  return sql.replaceAll(
    /('[^']*'|"[^"]*")|[^'"]+/g,
    (text, quoted?: string) =>
      quoted ?? text.toLowerCase().replaceAll('timestamp with time zone', 'timestamptz').replace(' using btree', ''),
  )
}
