/**
 * Databases: a server, the template that set-up has filled, and a fresh copy of it for each run.
 *
 * @module
 */

import { randomBytes } from 'node:crypto'
import { clientsClosed } from '../../services/closing-clients.ts'
import { MissingPostgres, type PostgresService, startPostgres } from '../../services/postgres.ts'
import type { DrillFile, DrillPlace } from '../file/format.ts'
import { callHook } from '../file/hook.ts'
import type { Address } from '../process/gateway.ts'
import { MARKER_TABLE, type Permissions, refuseDatabase } from '../safety-checks.ts'
import { loadDriver, type Pg, type PgClient, reach } from './drivers.ts'

export interface Databases {
  readonly address: Address
  /** Of the maintenance database; host, port and user are those of every copy. */
  readonly url: string
  readonly version: string
  urlOf(database: string): string
  client(database: string): Promise<PgClient>
  /** Runs set-up once. */
  prepare(setUp: DrillFile['setUp'], amqpUrl: string): Promise<void>
  /** Name of a fresh copy. */
  create(): Promise<string>
  drop(database: string): Promise<void>
  /** Shuts the server down cleanly and starts it again. Undefined if the drill did not start it. */
  readonly restart: (() => Promise<void>) | undefined
  close(): Promise<void>
}

const CONNECT_MS = 10_000

/** @param url - The server to use; undefined = a private one. */
export async function openDatabases(
  url: string | undefined,
  path: string,
  permissions: Permissions,
): Promise<Databases> {
  const pg = await loadDriver<Pg>('pg', path)
  const clientOf = async (connectionString: string): Promise<PgClient> => {
    const client = new pg.Client({ connectionString, connectionTimeoutMillis: CONNECT_MS })
    client.on('error', () => {})
    await reach('the database', connectionString, client.connect())
    return client
  }
  let service: PostgresService | undefined
  if (url !== undefined) {
    await refuseDatabase(url, permissions, async () => {
      const client = await clientOf(url)
      try {
        const { rows } = await client.query(`select to_regclass($1) is not null as there`, [MARKER_TABLE])
        return rows[0]?.['there'] === true
      } finally {
        await client.end()
      }
    })
  } else {
    service = await privateServer()
  }
  const base = service?.url ?? url ?? ''
  let admin = await clientOf(base)
  const { rows } = await admin.query(
    `select current_setting('server_version') as version, current_setting('server_version_num')::int >= 150000
       and current_setting('fsync') = 'off' as "byFiles"`,
  )
  const { version, byFiles } = rows[0] ?? {}
  // Copying files is a fifth of the work, but needs a checkpoint, which is only cheap without fsync.
  const strategy = byFiles === true ? 'strategy file_copy' : ''
  const prefix = `drill_${randomBytes(4).toString('hex')}`
  const template = `${prefix}_template`
  let made = 0
  let queue: Promise<unknown> = Promise.resolve()
  // One at a time: the template is locked while it is copied.
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => {
    const done = queue.then(work)
    queue = done.catch(() => {})
    return done
  }
  const urlOf = (database: string): string => {
    const redirected = new URL(base)
    redirected.pathname = `/${database}`
    return redirected.href
  }
  const drop = async (database: string): Promise<void> => {
    // sql-built: an identifier made here, of letters, digits and _.
    await inTurn(() => admin.query(`drop database if exists "${database}" with (force)`))
  }
  const { hostname, port } = new URL(base)
  return {
    address: { host: hostname.replaceAll(/[[\]]/g, ''), port: Number(port || 5432) },
    url: base,
    version: String(version),
    urlOf,
    client: (database) => clientOf(urlOf(database)),
    async prepare(setUp, amqpUrl) {
      // sql-built: an identifier made here, of letters, digits and _.
      await admin.query(`create database "${template}"`)
      const client = await clientOf(urlOf(template))
      try {
        await callHook('`setUp`', async () => {
          if (typeof setUp === 'string') await client.query(setUp)
          else await setUp?.({ databaseUrl: urlOf(template), amqpUrl, redisUrl: '', query: rowsOf(client) })
        })
      } finally {
        await client.end()
      }
      // A connection that set-up left open would block every copy. Connections that are closing get time to finish.
      await admin.query(clientsClosed(template))
      await admin.query('select pg_terminate_backend(pid) from pg_stat_activity where datname = $1', [template])
    },
    async create() {
      made += 1
      const database = `${prefix}_${made}`
      // sql-built: identifiers made here, of letters, digits and _, and one word of text in place.
      await inTurn(() => admin.query(`create database "${database}" template "${template}" ${strategy}`))
      return database
    },
    drop,
    restart:
      service &&
      (() =>
        inTurn(async () => {
          await service.restart()
          admin = await clientOf(base)
        })),
    async close() {
      if (service === undefined) await drop(template)
      await admin.end()
      await service?.stop()
    },
  }
}

async function privateServer(): Promise<PostgresService> {
  try {
    return await startPostgres({ forgetful: true })
  } catch (error) {
    throw error instanceof MissingPostgres ? new TypeError(`${error.message}, or set DATABASE_URL`) : error
  }
}

/** `query` as the drill's own functions get it. */
export function rowsOf(client: PgClient): DrillPlace['query'] {
  return async (text, values = []) => (await client.query(text, [...values])).rows
}
