/**
 * Distance on MongoDB: the round trips that the caller of a route waits for. The baseline is the same Mongoose handler
 * without the guard and without a transaction, in which one more insert stands for a job.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import mongoose from 'mongoose'
import { type AddRoute, startRoutes } from '../distance/routes.ts'
import { median, quartiles } from '../paired.ts'
import { type Result, valueResult } from '../report.ts'
import { core } from '../subject.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { entryPoint, withMongo } from './database.ts'

/** The store learns in a route's first requests which collections it changes. */
const WARM_UP_ROUNDS = 3
/** Commands that follow a response must not count for the next request. */
const PAUSE_MS = 70
const PRODUCTS = [1, 2, 3, 4, 5, 6, 7]

const Stock = mongoose.model('Stock', new mongoose.Schema({ _id: Number, sold: Number }))
const Counter = mongoose.model('Counter', new mongoose.Schema({ _id: String, n: Number }))
const Order = mongoose.model('Order', new mongoose.Schema({ number: Number }))

const ROUTES = [
  { name: 'distance-insert', limit: 4, work: insert },
  { name: 'distance-route', limit: 26, work: readsAndUpdate },
  { name: 'distance-checkout', limit: 15, work: checkout },
]

export function distanceSuite({ say, only, pairs = 11 }: SuiteOptions): Promise<SuiteResult> {
  return withMongo('one', async ({ url }) => {
    await mongoose.connect(url, { dbName: 'shop', monitorCommands: true })
    const once = core.createOnce({ store: entryPoint.mongodb(entryPoint.joinMongoose(mongoose)), quiet: true })
    const routes = await startRoutes(once)
    try {
      await Promise.all([once.migrate(), Order.init(), Counter.create({ _id: 'orders', n: 0 })])
      await Stock.insertMany(PRODUCTS.map((_id) => ({ _id, sold: 0 })))
      const payment = once.define('pay', { handler() {} })
      const startJob = () => payment.start({ scope: 'shop', key: randomUUID(), payload: null })
      const roundTrips = roundTripsOf(mongoose.connection.getClient())
      const results: Result[] = []
      for (const { work, ...goal } of ROUTES.filter(({ name }) => (only ?? name) === name)) {
        const samples = await count(roundTrips, routes.guarded, pairs, () => work(startJob))
        const baseline = median(await count(roundTrips, routes.bare, pairs, () => work(insert)))
        const spread = { value: median(samples), quartiles: quartiles(samples), pairs }
        results.push(valueResult({ ...goal, ...spread, baseline, unit: 'trips', direction: 'lower' }, say))
      }
      return { results, versions: { mongoose: mongoose.version } }
    } finally {
      routes.close()
      await once.close()
      await mongoose.disconnect()
    }
  })
}

async function insert(): Promise<void> {
  await Order.create({ number: 0 })
}

/** The worst case: the route changes the collection that it reads, so each read locks its document. */
async function readsAndUpdate(): Promise<void> {
  for (const product of PRODUCTS) await Stock.findById(product)
  await Stock.updateOne({ _id: 1 }, { $inc: { sold: 1 } })
}

async function checkout(startJob: () => Promise<unknown>): Promise<void> {
  await Stock.updateOne({ _id: 1 }, { $inc: { sold: 1 } })
  const counter = await Counter.findByIdAndUpdate('orders', { $inc: { n: 1 } })
  await Order.create({ number: counter?.n ?? 0 })
  await startJob()
}

/** The longest chain of commands so far in which each left after the answer to the one before. */
function roundTripsOf(client: mongoose.mongo.MongoClient): () => number {
  const places = new Map<number, number>()
  let longest = 0
  const answered = ({ requestId }: { readonly requestId: number }) => {
    longest = Math.max(longest, places.get(requestId) ?? 0)
    places.delete(requestId)
  }
  client.on('commandStarted', ({ requestId }) => places.set(requestId, longest + 1))
  client.on('commandSucceeded', answered).on('commandFailed', answered)
  return () => longest
}

async function count(
  roundTrips: () => number,
  addRoute: AddRoute,
  rounds: number,
  work: () => Promise<void>,
): Promise<number[]> {
  const samples: number[] = []
  let before = 0
  const call = addRoute((response) => {
    response.once('finish', () => samples.push(roundTrips() - before))
    return work()
  })
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    before = roundTrips()
    if ((await call()) !== 'served') throw new Error('a single caller was not served')
    await sleep(PAUSE_MS)
  }
  return samples.slice(WARM_UP_ROUNDS)
}
