/**
 * Database: the probe's connections, and the user's counts.
 *
 * @module
 */

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ProbeRefused } from './refusal.ts'
import { decoded, filled, type Ids } from './request.ts'

export interface Session {
  /** Rows as lists of values. */
  rows(text: string, values?: readonly unknown[]): Promise<unknown[][]>
  end(): Promise<void>
}

interface PgClient {
  connect(): Promise<unknown>
  query(statement: object): Promise<{ readonly rows: unknown[][] }>
  end(): Promise<void>
  on(event: 'error', listener: () => void): unknown
}

interface Pg {
  readonly Client: new (options: object) => PgClient
}

const CONNECT_MS = 5_000
/** For a server that does not answer at all; its own `statement_timeout` comes first. */
const SILENCE_MS = 15_000
const COUNT_MS = 5_000

/** The locks of the count's own transaction name its tables, also behind views, functions and partitions. */
const TABLES_READ = `select distinct coalesce(pg_partition_root(c.oid), c.oid::regclass)::text
from pg_locks l join pg_class c on c.oid = l.relation
where l.pid = pg_backend_pid() and c.relkind in ('r', 'p')
  and c.relnamespace not in ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
order by 1`

/** Tables of more than 10,000 pages are left out, because each is read whole. */
const TABLES_TO_SEARCH = `select c.oid::regclass::text from pg_class c
where c.relkind = 'r' and c.relpersistence <> 't' and c.relpages <= 10000
  and c.relnamespace not in ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
  and has_schema_privilege(c.relnamespace, 'usage') and has_table_privilege(c.oid, 'select')
order by 1 limit 500`

/** Returns a function that opens a session. `pg` is the one of the project in `cwd`, or else the one beside this package. */
export async function connector(url: string, cwd: string): Promise<() => Promise<Session>> {
  const { Client } = await driver(cwd)
  return async () => {
    const client = new Client({
      connectionString: url,
      connectionTimeoutMillis: CONNECT_MS,
      query_timeout: SILENCE_MS,
      application_name: 'effectively-once probe',
    })
    client.on('error', () => {})
    try {
      await client.connect()
    } catch (error) {
      await client.end()
      const { host, pathname } = new URL(url)
      throw new ProbeRefused(
        `Cannot connect to the database at ${decoded(host)}${pathname}: ${messageOf(error)}. Give --database the URL that the service uses`,
      )
    }
    return {
      rows: async (text, values = []) =>
        (await client.query({ text, values, rowMode: 'array' }).catch(refuseLoss)).rows,
      end: () => client.end(),
    }
  }
}

/** One number for each column of each query, all from one snapshot. */
export function count(session: Session, queries: readonly string[], ids: Ids): Promise<number[]> {
  return reading(session, () => numbersOf(session, queries, ids))
}

/** The quoted names of the tables that the queries read. */
export function tablesRead(session: Session, queries: readonly string[], ids: Ids): Promise<string[]> {
  return reading(session, async () => {
    await numbersOf(session, queries, ids)
    return (await session.rows(TABLES_READ)).map(([name]) => String(name))
  })
}

/** Transactions that begin to write from now on have this id or a later one. */
export async function nextTransaction(session: Session): Promise<string> {
  return String((await session.rows('select pg_snapshot_xmax(pg_current_snapshot())::xid::text'))[0]?.[0])
}

/** Some rows of each table that `transaction` or a later one has written, as JSON. None if a table cannot be read. */
export function rowsSince(session: Session, transaction: string): Promise<string[]> {
  return reading(session, async () => {
    const rows: unknown[][] = []
    for (const [table] of await session.rows(TABLES_TO_SEARCH)) {
      // sql-built: a name that the server has quoted.
      const text = `select to_jsonb(t.*)::text from ${String(table)} t where age(xmin) between 0 and age($1::xid) limit 20`
      rows.push(...(await session.rows(text, [transaction])))
    }
    return rows.map(([row]) => String(row))
  }).catch((error: unknown) => (error instanceof ProbeRefused ? Promise.reject(error) : []))
}

/** An error of `localhost` has one cause for each address, and no message of its own. */
export function messageOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException
  return message || (code ?? 'unknown error')
}

async function reading<T>(session: Session, read: () => Promise<T>): Promise<T> {
  await session.rows('begin isolation level repeatable read read only')
  try {
    await session.rows(`select set_config('statement_timeout', $1, true)`, [String(COUNT_MS)])
    return await read()
  } finally {
    await session.rows('rollback')
  }
}

async function numbersOf(session: Session, queries: readonly string[], ids: Ids): Promise<number[]> {
  const numbers: number[] = []
  for (const query of queries) {
    const text = filled(query, ids).replace(/[\s;]+$/, '')
    // The parameter makes this a prepared statement, so the text cannot hold a second one that ends the transaction.
    // sql-built: the query is the user's own.
    const [row, second] = await session.rows(`select * from (\n${text}\n) as counted limit $1`, [2]).catch(refuseCount)
    if (second !== undefined)
      throw new ProbeRefused("--count returns several rows. Make it one, as in --count 'select count(*) from orders'")
    // A row that the request has yet to create counts as 0, like the sum of no rows.
    numbers.push(...(row ?? [0]).map(numberOf))
  }
  return numbers
}

function numberOf(value: unknown): number {
  const number = typeof value === 'object' && value !== null ? Number.NaN : Number(value)
  if (Number.isFinite(number)) return number
  throw new ProbeRefused("--count must return numbers, as in --count 'select count(*) from orders'")
}

/** An error of the statement is passed on. Any other means that the session is gone. */
function refuseLoss(error: unknown): never {
  const { routine, code = '' } = error as { readonly routine?: string; readonly code?: string }
  if (routine !== undefined && !code.startsWith('57P')) throw error
  throw new ProbeRefused(
    `The probe has lost its database: ${messageOf(error)}. See the server's log, and run the probe again`,
    { cause: error },
  )
}

function refuseCount(error: unknown): never {
  if (error instanceof ProbeRefused) throw error
  const { code } = error as { readonly code?: string }
  const step =
    code === '57014'
      ? `It may take ${COUNT_MS / 1_000} s: count fewer rows, or end the session that locks its table`
      : code === '42P01' || code === '42501'
        ? "Correct the table's name, or give --database the URL that the service uses"
        : "Give one query that only reads, as in --count 'select count(*) from orders'"
  throw new ProbeRefused(`--count failed: ${messageOf(error)}. ${step}`, { cause: error })
}

async function driver(cwd: string): Promise<Pg> {
  for (const from of [join(cwd, 'package.json'), import.meta.url]) {
    let path: string
    try {
      path = createRequire(from).resolve('pg')
    } catch {
      continue
    }
    return ((await import(pathToFileURL(path).href)) as { readonly default: Pg }).default
  }
  throw new ProbeRefused('The probe needs the package pg. Run: npm install pg')
}
