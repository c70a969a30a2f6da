/**
 * Path: one feature of this package, written as a drill. This file has the parts that all paths share.
 *
 * A path states its work and the effects that must exist once. Its steps and windows come from the trace of a run.
 */
import pg from 'pg'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type OnceOptions } from '../../src/index.ts'
import { type DrillFile, type DrillProvider, defineDrill } from '../../tools/testing/index.ts'

/** Paths of one file, by name. */
export type Paths = Readonly<Record<string, DrillFile>>

/** The shortest lease allowed, so that the work of a dead process is taken over soon. */
export const LEASE_MS = 1_000

export interface Opened {
  readonly pool: pg.Pool
  readonly once: LiveOnce<pg.PoolClient>
}

/** The pool and the instance for one process of a path. */
export function open(
  databaseUrl: string,
  { pipeline = true, ...options }: { readonly pipeline?: boolean } & Partial<OnceOptions<pg.PoolClient>> = {},
): Opened {
  const pool = new pg.Pool({ connectionString: databaseUrl, pipeline, max: 6, connectionTimeoutMillis: 5_000 })
  // A connection that is cut fails its statements; it must not end the process as well.
  pool.on('error', () => {})
  pool.on('connect', (client) => client.on('error', () => {}))
  // Background checks for warnings would add statements to slow runs.
  return { pool, once: createOnce({ store: postgres(pool), quiet: true, ...options }) }
}

const TABLES = `
  create table orders (id int generated always as identity primary key, ref text not null);
  create table payments (id int generated always as identity primary key, ref text not null)`

type Prepare = (opened: Opened) => unknown

/** Our tables, and those of the handlers. Nothing in them forbids a second row. */
export function setUp(prepare: Prepare = () => {}): DrillFile['setUp'] {
  return async ({ databaseUrl }) => {
    const opened = open(databaseUrl)
    await opened.once.migrate()
    await opened.pool.query(TABLES)
    await prepare(opened)
    await opened.pool.end()
  }
}

/** A path whose work is one job. */
export function path<P extends DrillProvider = DrillProvider>(
  job: (opened: Opened, urls: { readonly amqpUrl: string; readonly providerUrl: string }) => Promise<unknown>,
  {
    prepare,
    open: options,
    ...file
  }: Omit<DrillFile<P>, 'start' | 'setUp'> & {
    readonly prepare?: Prepare
    readonly open?: Parameters<typeof open>[1]
  },
): DrillFile {
  return defineDrill({
    setUp: setUp(prepare),
    start({ databaseUrl, ...urls }) {
      const opened = open(databaseUrl, options)
      return () => job(opened, urls)
    },
    ...file,
    // Long enough for the lease of a dead owner to expire, even if its successor dies too.
    settleMs: file.settleMs ?? 6 * LEASE_MS,
  }) as unknown as DrillFile
}

/** How many rows a table has. */
export const rowsIn = (table: string): string => `select count(*) from ${table}`

/** Outcomes that are stored for good. */
export const OUTCOMES = `select count(*) from effectively_once.operation where state in ('succeeded', 'rejected')`

/** Adds an order and returns its id. */
export async function order(tx: pg.PoolClient | pg.Pool, ref: string): Promise<number> {
  const { rows } = await tx.query<{ id: number }>('insert into orders (ref) values ($1) returning id', [ref])
  return Number(rows[0]?.id)
}

/** Throws if a repeat got another answer than the first call. */
export function same(first: unknown, second: unknown): void {
  const [a, b] = [JSON.stringify(first), JSON.stringify(second)]
  if (a !== b) throw new Error(`a repeat got ${b}, the first one ${a}`)
}
