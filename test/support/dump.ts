/** Searches every column of every table of a database for a text, in each form in which a column could hold it. */

import type { Db } from 'mongodb'
import type pg from 'pg'
import { OUTPUT_ROW } from '../../src/contracts/store/job/output.ts'
import type { MemoryStore } from '../../tools/memory/store/index.ts'

/** Base64 depends on the offset of the text. The characters at both ends also depend on its neighbours, so they are cut off. */
function base64Forms(bytes: Buffer): string[] {
  return [0, 1, 2].map((offset) =>
    Buffer.concat([Buffer.alloc(offset), bytes])
      .toString('base64')
      .replace(/=+$/, '')
      .slice([0, 2, 3][offset], -1),
  )
}

export function formsOf(text: string): string[] {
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
  return [...new Set((await cellsWith(db, text)).map(({ column }) => column))]
}

export interface Cell {
  readonly column: string
  readonly value: string
}

export async function cellsWith(db: Pick<pg.Pool, 'query'>, text: string): Promise<Cell[]> {
  const { rows: tables } = await db.query<{ name: string; label: string }>(
    `select format('%I.%I', schemaname, tablename) as name, tablename as label from pg_tables
     where schemaname not in ('pg_catalog', 'information_schema')`,
  )
  const all = tables.map(({ name, label }) => `select '${label}' as label, to_jsonb(t) as row from ${name} t`)
  const { rows } = await db.query<Cell>(
    `select label || '.' || key as column, value from (${all.join(' union all ')}) dump, jsonb_each_text(dump.row)
     where value like any($1) order by 1, 2`,
    [formsOf(text).map((form) => `%${form}%`)],
  )
  return rows
}

/** The same for MongoDB: each member of each document of our collections. */
export async function mongoCellsWith(db: Db, text: string): Promise<Cell[]> {
  const forms = formsOf(text)
  const names = (await db.listCollections({}, { nameOnly: true }).toArray()).map(({ name }) => name).sort()
  const cells = await Promise.all(
    names.map(async (name) => {
      const documents = await db
        .collection(name)
        .find({}, { promoteBuffers: true, sort: { _id: 1 } })
        .toArray()
      return documents.flatMap((document) =>
        Object.keys(document).map((member) => ({
          column: `${name.replace('effectively_once.', '')}.${member}`,
          value: JSON.stringify({ [member]: document[member] }, readable),
        })),
      )
    }),
  )
  return cells.flat().filter(({ value }) => forms.some((form) => value.includes(form)))
}

/** The same for the memory store, which shows its rows only through its contracts. */
export async function memoryCellsWith(store: MemoryStore, text: string): Promise<Cell[]> {
  const eraser = await store.eraser?.()
  const all = { limit: 1_000_000 }
  const rows: [string, unknown][] = [...store.database.data.values()].map((value) => ['data', value])
  for (const operation of (await eraser?.search?.operations({ ...all, scopeStart: '' }))?.found ?? []) {
    // A look-up would make a provisional outcome final.
    const record = operation.isFinished ? await store.operations.lookup(operation.id) : undefined
    rows.push(['operation', [operation.content, operation.digests, record && 'response' in record && record.response]])
    rows.push(['step', (await store.jobs.steps(operation.id)).map(({ result, effect }) => [result, effect?.request])])
    rows.push(['step', await store.jobs.output([{ id: operation.id, after: OUTPUT_ROW }], 2 ** 30)])
    rows.push(['event', await store.jobs.history(operation.id)])
  }
  for (const place of ['outbox', 'waiting', 'inboxQuarantine', 'history', 'discarded', 'results'] as const) {
    for (const { content } of (await eraser?.messages(place, all))?.messages ?? []) rows.push([place, content])
  }
  const forms = formsOf(text)
  return rows
    .map(([column, row]) => ({ column, value: JSON.stringify(row, readable) }))
    .filter(({ value }) => forms.some((form) => value.includes(form)))
}

function readable(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const own = this[name]
  if (own instanceof Uint8Array) return Buffer.from(own).toString('hex')
  return typeof value === 'bigint' ? String(value) : value
}
