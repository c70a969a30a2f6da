/**
 * Databases of their own for test files, on the private server of the run.
 */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { inject } from 'vitest'
import { clientsClosed } from '../../tools/services/closing-clients.ts'

/** Gives a database the state of a loaded dump: its origin names another table. */
export const BECOME_COPY = `update effectively_once.progress set position = '{"table": "0"}' where name = 'origin'`
/** A copy without unfinished work would adopt itself. */
export const ADD_EVENT = `insert into effectively_once.outbox (lane, id, topic, payload, encoding, content_type, headers)
  values (0, gen_random_uuid(), 't', '1', 'text', 'application/json', '{}')`

export interface Database {
  /** Its connection string. */
  readonly url: string
  drop(): Promise<void>
}

/** Makes an empty database. */
export const createDatabase = (): Promise<Database> => copyOf('template1')

/** Makes a database with our tables in their default schema. */
export const migratedDatabase = (): Promise<Database> => copyOf(inject('template'))

/** No client may be connected to `template`. */
export async function copyOf(template: string): Promise<Database> {
  const server = inject('postgresUrl')
  const name = `t_${randomBytes(6).toString('hex')}`
  const run = async (...statements: string[]) => {
    const client = new pg.Client({ connectionString: server })
    await client.connect()
    try {
      for (const sql of statements) await client.query(sql)
    } finally {
      await client.end()
    }
  }
  // Copying files is the fastest way on a server that waits for no disk. PostgreSQL 14 has no other way, and no option.
  const strategy = inject('postgresMajor') === 14 ? '' : 'strategy file_copy'
  await run(`create database ${name} template ${template} ${strategy}`)
  const url = new URL(server)
  url.pathname = `/${name}`
  return { url: url.href, drop: () => run(clientsClosed(name), `drop database if exists ${name} with (force)`) }
}
