/** A market on MongoDB: numbered products, and stalls that compete for them like processes. */
import { randomUUID } from 'node:crypto'
import { once as eventOf } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import type { Collection, Db } from 'mongodb'
import { expect, onTestFinished } from 'vitest'
import { idempotency, onceOf } from '../../../src/adapters/frameworks/express/index.ts'
import { type MongoOptions, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { sharedMongo } from '../mongodb.ts'
import { mongoShop, type ShopTx } from './mongodb-shop.ts'

export type Checkout = (tx: ShopTx, customer: number) => Promise<unknown>
type Post = (customer?: number, signal?: AbortSignal | null) => Promise<number>

export interface Stall {
  readonly once: LiveOnce<ShopTx>
  /** Returns a function that posts, and returns the status. */
  readonly route: (checkout: Checkout, name?: string) => Post
  readonly warning: (code: string) => string | undefined
  readonly errors: readonly unknown[]
}

export interface Market {
  readonly db: Db
  /** The names of the commands in transactions. */
  readonly commands: readonly string[]
  readonly stall: (options?: MongoOptions) => Promise<Stall>
  readonly sold: (id: number) => Promise<number | undefined>
  /** Resolves after so many rollbacks, with which waits begin. */
  readonly waiting: (count: number) => Promise<void>
}

export const PATIENT = { timeout: 60_000 }
export const SELL = { $inc: { sold: 1 } }
export const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
export const products = (on: Pick<Db, 'collection'>): Collection<{ _id: number; sold: number }> =>
  on.collection('products')

/** Three ways to sell a product: the handler sees nothing of it, sees it in the write, or reads it first. */
export const sell = (tx: ShopTx, _id: number): Promise<unknown> => products(tx).updateOne({ _id }, SELL)
export const take = (tx: ShopTx, _id: number): Promise<unknown> => products(tx).findOneAndUpdate({ _id }, SELL)
export async function save(tx: ShopTx, _id: number): Promise<void> {
  const product = await products(tx).findOne({ _id })
  await products(tx).updateOne({ _id }, { $set: { sold: Number(product?.sold) + 1 } })
}

export async function mongoMarket(url: string | undefined = sharedMongo): Promise<Market> {
  const { db, client } = await mongoShop(url, { monitorCommands: true })
  const all = range(8).map((_id) => ({ _id, sold: 0 }))
  await products(db).insertMany(all, { writeConcern: { w: 'majority' } })
  const commands: string[] = []
  client.on('commandStarted', ({ commandName, command }) => 'autocommit' in command && commands.push(commandName))
  const rollbacks = () => commands.filter((name) => name === 'abortTransaction').length
  return {
    db,
    commands,
    stall: (options?: MongoOptions) => openStall(db, options),
    sold: async (_id: number) => (await products(db).findOne({ _id }))?.sold,
    waiting: (count: number) => expect.poll(rollbacks, PATIENT).toBeGreaterThanOrEqual(count),
  }
}

async function openStall(db: Db, options?: MongoOptions): Promise<Stall> {
  const warnings: { code: string; message: string }[] = []
  const errors: unknown[] = []
  const store = mongodb(db, { answerTimeoutMs: 60_000, deadAfterMs: 60_000, ...options })
  const once = createOnce({ store, onEvent: (warning) => void warnings.push(warning) })
  const app = express()
  const server = app.listen(0, '127.0.0.1')
  await eventOf(server, 'listening')
  onTestFinished(async () => {
    server.close().closeAllConnections()
    await once.close()
  })
  function route(checkout: Checkout, name = 'orders') {
    const guard = idempotency(once, { scope: () => 'shop', timeoutMs: 60_000, onError: (error) => errors.push(error) })
    app.post(`/${name}`, guard, (req, res) =>
      checkout(onceOf(once, req).tx, Number(req.query['customer'])).then(
        () => res.status(201).end(),
        () => res.status(400).end(),
      ),
    )
    return async (customer = 0, signal: AbortSignal | null = null) => {
      const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}?customer=${customer}`
      return (await fetch(address, { method: 'POST', headers: { 'idempotency-key': randomUUID() }, signal })).status
    }
  }
  const warning = (wanted: string) => warnings.find(({ code }) => code === wanted)?.message
  return { once, route, warning, errors }
}
