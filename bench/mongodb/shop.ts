/**
 * Shop on MongoDB: 20 customers buy one to three of 10 products, through two processes of ./shop-child.ts. The baseline is the
 * same shop without the guard and without transactions.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { MongoClient } from 'mongodb'
import { median, quartiles } from '../paired.ts'
import { answerOf, startProgram } from '../program.ts'
import { valueResult } from '../report.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { withMongo } from './database.ts'

const CUSTOMERS = Array.from({ length: 20 }, (_, at) => `customer-${at}`)
const PRODUCTS = 10
const CHECKOUTS_EACH = 3

interface Rush {
  readonly ms: number
  /** The statuses other than 200. Each such request was sent again. */
  readonly failures: readonly number[]
  /** In this rush, the articles that were ordered but not taken from the stock. */
  readonly missing: number
}

export interface OpenShop {
  rush(): Promise<Rush>
  close(): Promise<void>
}

export function shopSuite({ say, pairs = 5 }: SuiteOptions): Promise<SuiteResult> {
  return withMongo('one', async ({ url }) => {
    const [guarded, plain] = [await openShop(url, 'guarded'), await openShop(url, 'plain')]
    try {
      const rushes: { guarded: Rush; plain: Rush }[] = []
      for (let pair = 0; pair < pairs; pair++) rushes.push({ guarded: await guarded.rush(), plain: await plain.rush() })
      const ratios = rushes.map((one) => one.guarded.ms / one.plain.ms)
      const times = (way: 'guarded' | 'plain') => rushes.map((one) => Math.round(one[way].ms)).join(', ')
      say(`milliseconds with the guard: ${times('guarded')}; without: ${times('plain')}`)
      const failed = rushes.flatMap((one) => one.guarded.failures).length
      const lower = { direction: 'lower', pairs } as const
      const time = { name: 'shop-time', unit: 'times', value: median(ratios), quartiles: quartiles(ratios), limit: 2.5 }
      const failures = {
        name: 'shop-failures',
        unit: 'responses',
        value: failed,
        quartiles: [failed, failed] as const,
        limit: 0,
      }
      return {
        versions: {},
        results: [valueResult({ ...lower, ...time }, say), valueResult({ ...lower, ...failures }, say)],
      }
    } finally {
      await Promise.all([guarded.close(), plain.close()])
    }
  })
}

export async function openShop(server: string, way: 'guarded' | 'plain'): Promise<OpenShop> {
  const url = server.replace(/\/?(\?|$)/, `/shop_${randomUUID().slice(0, 8)}$1`)
  const client = new MongoClient(url)
  const products = client.db().collection('products')
  const { insertedIds } = await products.insertMany(Array.from({ length: PRODUCTS }, () => ({ cents: 900, stock: 0 })))
  await client
    .db()
    .collection('carts')
    .insertMany(CUSTOMERS.map((owner) => ({ owner, items: [] })))
  const start = async () => {
    const child = await startProgram('mongodb/shop-child.ts', [url, way])
    return { child, port: await answerOf(child) }
  }
  const processes = [await start(), await start()]
  let [requests, ordered] = [0, 0]

  async function rush(): Promise<Rush> {
    const failures: number[] = []
    async function post(path: string, body: object, key = randomUUID()): Promise<{ _id?: string }> {
      const headers = { 'content-type': 'application/json', 'idempotency-key': key }
      const { port } = processes[requests++ % processes.length] ?? {}
      const response = await fetch(`http://127.0.0.1:${port}${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
      const text = await response.text()
      if (response.ok) return JSON.parse(text)
      if (failures.push(response.status) > 1_000)
        throw new Error(`the shop keeps answering ${response.status}: ${text}`)
      return await post(path, body, key)
    }
    const startMs = performance.now()
    const shopping = CUSTOMERS.map(async (owner, customer) => {
      for (let checkout = 0; checkout < CHECKOUTS_EACH; checkout++) {
        // The carts overlap, and have their products in different orders.
        for (let item = 0; item <= (customer + checkout) % 3; item++, ordered++)
          await post(`/${owner}/cart`, {
            productId: insertedIds[(customer * 3 + checkout + item * (customer % 2 ? 3 : 7)) % PRODUCTS],
          })
        await post(`/${owner}/payments`, { orderId: (await post(`/${owner}/orders`, {}))._id })
      }
    })
    await Promise.all(shopping)
    const ms = performance.now() - startMs
    const left = (await products.find().toArray()).reduce((sum, { stock }) => sum + stock, 0)
    return { ms, failures, missing: ordered + left }
  }
  async function close(): Promise<void> {
    for (const { child } of processes) child.kill('SIGKILL')
    await client.close()
  }
  return { rush, close }
}
