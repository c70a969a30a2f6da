/** The databases of ./restore-runbook.heavy.test.ts: a shop's orders with serial ids, and a real copy of the data. */
import { type Db, MongoClient } from 'mongodb'
import pg from 'pg'
import { expect, onTestFinished } from 'vitest'
import { type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { PartialStore } from '../../../src/contracts/store/partial-store.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { freshDatabase, openDatabase, ownCollections } from '../../support/mongodb.ts'
import { takeBackup } from '../../support/services/standby.ts'

/** The connections of one process. */
export interface Connected<Tx> {
  readonly store: PartialStore<Tx>
  insertOrder(tx: Tx, name: string): Promise<number>
  book(tx: Tx, id: number, charge: string): Promise<unknown>
  /** Names and charges, by name. */
  orders(): Promise<unknown[]>
  makeJobsDue(): Promise<unknown>
  close(): Promise<void>
}

export interface Databases<Tx> {
  /** The plan's text about the ids of the orders. */
  readonly skips: (count: number) => string
  /** The address of a migrated database, and a backup that returns the function that restores it at another address. */
  createWithBackup(): Promise<readonly [url: string, backUp: () => Promise<() => Promise<string>>]>
  connect(url: string): Connected<Tx>
  /** The part of step 4 that the page leaves to the operator. */
  raiseCounters?(url: string): Promise<void>
  /** Waits until the server has noticed that the processes are stopped. */
  idle?(url: string): Promise<void>
}

const ORDERS = 'create table orders (id serial, name text, charge text)'

export const onPostgres: Databases<pg.PoolClient> = {
  skips: (count) => `orders_id_seq skips ${count} `,
  async createWithBackup() {
    const old = await startPostgres()
    onTestFinished(() => old.stop())
    const pool = new pg.Pool({ connectionString: old.url })
    await postgres(pool).migrate()
    await pool.end()
    await ask(old.url, ORDERS)
    const backUp = async () => {
      const backup = await takeBackup(old)
      // A recovered sequence skips 32 numbers by itself.
      await ask(old.url, `select setval('orders_id_seq', 33)`)
      return async () => {
        const copy = await backup.restore('point-in-time')
        onTestFinished(() => copy.stop())
        return copy.url
      }
    }
    return [old.url, backUp]
  },
  connect(url) {
    const pool = new pg.Pool({ connectionString: url }).on('error', () => {})
    return {
      store: postgres(pool),
      insertOrder: async (tx, name) =>
        (await tx.query('insert into orders (name) values ($1) returning id', [name])).rows[0].id,
      book: (tx, id, charge) => tx.query('update orders set charge = $1 where id = $2', [charge, id]),
      orders: async () => (await pool.query('select name, charge from orders order by name')).rows,
      makeJobsDue: () => pool.query('update effectively_once.operation set due_at = now() where due_at is not null'),
      close: () => pool.end(),
    }
  },
  async idle(url) {
    const others = `select from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()`
    await expect.poll(async () => (await ask(url, others)).rowCount).toBe(0)
  },
}

export const onMongo = (server: string | undefined): Databases<MongoTx<Db>> => ({
  skips: () => '',
  async createWithBackup() {
    const { db, url } = await freshDatabase(server)
    // As mongodump and mongorestore do it: documents and indexes, in new collections.
    const backUp = async () => {
      const names = [...(await ownCollections(db)), 'effectively_once.migration', 'orders', 'counter']
      const dump = await Promise.all(names.map((name) => db.collection(name).find().toArray()))
      return async () => {
        const copy = await openDatabase(server)
        onTestFinished(copy.close)
        await mongodb(copy.db).migrate()
        for (const [at, name] of names.entries()) {
          await copy.db.collection(name).deleteMany()
          if (dump[at]?.length) await copy.db.collection(name).insertMany(dump[at])
        }
        return copy.url
      }
    }
    return [url, backUp]
  },
  connect(url) {
    const client = new MongoClient(url)
    const db = client.db()
    return {
      store: mongodb(db),
      async insertOrder(tx, name) {
        const counter = await tx
          .collection('counter')
          .findOneAndUpdate({}, { $inc: { n: 1 } }, { upsert: true, returnDocument: 'after' })
        await tx.collection('orders').insertOne({ id: counter?.['n'], name })
        return counter?.['n']
      },
      book: (tx, id, charge) => tx.collection('orders').updateOne({ id }, { $set: { charge } }),
      orders: () =>
        db
          .collection('orders')
          .find({}, { sort: { name: 1 }, projection: { _id: 0, id: 0 } })
          .toArray(),
      makeJobsDue: () =>
        db
          .collection('effectively_once.operation')
          .updateMany({ 'job.dueAt': { $type: 'date' } }, { $set: { 'job.dueAt': new Date() } }),
      close: () => client.close(),
    }
  },
  async raiseCounters(url) {
    const client = new MongoClient(url)
    await client
      .db()
      .collection('counter')
      .updateOne({}, { $inc: { n: 1_000_000 } })
    await client.close()
  },
})

async function ask(url: string, sql: string): Promise<pg.QueryResult> {
  const client = new pg.Client({ connectionString: url })
  await client.connect()
  const result = await client.query(sql)
  await client.end()
  return result
}
