/** Each store with a table for the shop's books. */
import type { Db } from 'mongodb'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import type { MongoTx } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { type Database, migratedDatabase } from '../database.ts'
import { type Cell, cellsWith, memoryCellsWith, mongoCellsWith } from '../dump.ts'
import type { Release } from '../released-code.ts'
import { advance, empty } from '../tables.ts'

export interface Place {
  /** The store of one more process. Only PostgreSQL takes an earlier release. */
  connect(release?: Release): Store<unknown>
  write(tx: unknown, line: number): Promise<unknown>
  committed(): Promise<readonly number[]>
  advance(ms: number): Promise<void>
  cellsWith(text: string): Promise<readonly Cell[]>
}

/** The seasons of one test share a database, which is emptied for each. */
export type EmptyPlace = () => Promise<Place>

const PATIENT = { answerTimeoutMs: 60_000 }

export async function inMemory(): Promise<Place> {
  const store = memory()
  return {
    connect: () => store,
    write: async (tx, line) => (tx as MemoryTx).put(String(line), true),
    committed: async () => [...store.database.data.keys()].map(Number),
    advance: async (ms) => store.database.advance(ms),
    cellsWith: (text) => memoryCellsWith(store, text),
  }
}

interface PoolPlan {
  readonly isGuarded?: boolean
  /** Few connections, so that requests and workers wait in their lines, and SERIALIZABLE as the default. */
  readonly isTight?: boolean
  readonly open?: () => Promise<Database>
}

const TIGHT = { max: 5, options: '-c default_transaction_isolation=serializable' }

export async function onPostgres({
  isGuarded = false,
  isTight = false,
  open = migratedDatabase,
}: PoolPlan = {}): Promise<EmptyPlace> {
  const database = await open()
  const pool = new pg.Pool({ connectionString: database.url, pipeline: !isGuarded, ...(isTight ? TIGHT : { max: 12 }) })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return await onPool(isGuarded ? guardedPool(pool) : pool, isGuarded)
}

export async function onPglite(): Promise<EmptyPlace> {
  const { pglitePool } = await import('../harnesses/pglite.ts')
  const pool = pglitePool({ pipeline: true, waitMs: 60_000 })
  onTestFinished(() => pool.end())
  return await onPool(pool, false)
}

export async function onMongo(url: string | undefined): Promise<EmptyPlace> {
  const mongo = await import('../mongodb.ts')
  const { mongodb } = await import('../../../src/adapters/stores/mongodb/index.ts')
  const { db } = await mongo.freshDatabase(url)
  const books = await db.createCollection<{ line: number }>('books')
  return async () => {
    for (const name of [...(await mongo.ownCollections(db)), 'books']) await db.collection(name).deleteMany({})
    return {
      connect: () => mongodb(db, PATIENT) as unknown as Store<unknown>,
      write: (tx, line) => (tx as MongoTx<Db>).collection('books').insertOne({ line }),
      committed: () => books.distinct('line'),
      advance: (ms) => mongo.advance(db, ms),
      cellsWith: (text) => mongoCellsWith(db, text),
    }
  }
}

async function onPool(pool: pg.Pool, isGuarded: boolean): Promise<EmptyPlace> {
  await pool.query('create table books (line int not null)')
  return async () => {
    await empty(pool)
    await pool.query('delete from books')
    return {
      connect: (release) => (release?.postgres ?? postgres)(pool, { ...PATIENT, acquireTimeoutMs: 60_000 }),
      write: (tx, line) => (isGuarded ? pool : (tx as pg.PoolClient)).query('insert into books values ($1)', [line]),
      committed: async () => (await pool.query<{ line: number }>('table books')).rows.map(({ line }) => line),
      advance: (ms) => advance(pool, ms),
      cellsWith: (text) => cellsWith(pool, text),
    }
  }
}
