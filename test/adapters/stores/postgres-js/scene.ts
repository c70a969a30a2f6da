/** A table, a guarded `sql` and a `once` on it. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach } from 'vitest'
import { guardedSql, type PostgresJsTx, postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce, type LiveOnce, type Warning } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import type { Sql } from '../../../support/postgres-js.ts'

export type Tx = PostgresJsTx<Sql>

export interface Notes {
  readonly url: string
  readonly observer: pg.Pool
  /** The committed names, in order. */
  readonly names: () => Promise<readonly string[]>
}

/** The table is emptied before each test of the file. */
export async function notesDatabase(): Promise<Notes> {
  const database = await migratedDatabase()
  const observer = new pg.Pool({ connectionString: database.url })
  await observer.query('create table notes (note_name text constraint one_name unique, extra_data jsonb)')
  beforeEach(() => observer.query('delete from notes'))
  afterAll(async () => {
    await observer.end()
    await database.drop()
  })
  const names = async () => (await observer.query('select * from notes order by 1')).rows.map((row) => row.note_name)
  return { url: database.url, observer, names }
}

export interface Scene {
  readonly sql: Sql
  readonly once: LiveOnce<Tx>
  readonly warnings: Warning[]
  /** Runs a work with a new key, and returns what it returned, which need not be JSON. */
  readonly inWork: <T>(work: (tx: Tx) => Promise<T>) => Promise<T>
}

export const failure: Error = new Error('the work failed')

export function sceneOn(plain: Sql): Scene {
  const sql = guardedSql(plain)
  const warnings: Warning[] = []
  const once = createOnce({ store: postgresJs(sql), onEvent: (event) => warnings.push(event) })
  const inWork = async <T>(work: (tx: Tx) => Promise<T>) => {
    let result: T | undefined
    await once.transaction({ scope: 'notes', key: randomUUID(), payload: null }, async ({ tx }) => {
      result = await work(tx)
    })
    return result as T
  }
  return { sql, once, warnings, inWork }
}

export async function add(sql: Pick<Sql, 'unsafe'>, name: string): Promise<void> {
  await (sql as Sql)`insert into notes (note_name) values (${name})`
}
