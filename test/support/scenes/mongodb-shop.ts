/** A shop on MongoDB: orders, one hot document of stock, and a `once` that keeps its warnings. */
import type { Db, MongoClientOptions } from 'mongodb'
import { type MongoOptions, type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { reusedDatabase, type TestDatabase } from '../mongodb.ts'

export type ShopTx = MongoTx<Db>

export interface Shop extends TestDatabase {
  readonly once: LiveOnce<ShopTx>
  /** Committed orders. */
  readonly orders: () => Promise<number>
}

export async function mongoShop(url: string | undefined, client: MongoClientOptions = {}): Promise<Shop> {
  return await shopIn(await reusedDatabase(url, client))
}

export async function shopIn(database: TestDatabase): Promise<Shop> {
  const { db } = database
  await db.createCollection('orders')
  await db.collection('stock').insertOne({ sku: 'tea', sold: 0 }, { writeConcern: { w: 'majority' } })
  const orders = () => db.collection('orders').countDocuments({}, { readPreference: 'primary' })
  return { ...database, once: onceOn(db), orders }
}

/** Like another process. No test is about the default limit, which a busy machine can reach. */
export function onceOn(db: Db, options: MongoOptions = { answerTimeoutMs: 60_000 }): LiveOnce<ShopTx> {
  return createOnce({ store: mongodb(db, options), quiet: true })
}

export const ORDER = { scope: 'shop', key: 'order-7f3a9c21', payload: { sku: 'tea' } } as const

export async function placeOrder({ tx }: { readonly tx: ShopTx }): Promise<string> {
  return (await tx.collection('orders').insertOne({ sku: 'tea' })).insertedId.toHexString()
}
