/** Real processes of the last release and of today's code sell one product, and one is killed while it holds the document. */
import type { Db } from 'mongodb'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { folderOf } from '../../scripts/servers/programs.ts'
import { eventually } from '../support/eventually.ts'
import type { Seller } from '../support/processes/mongodb-seller.ts'
import { startProgram } from '../support/processes/start.ts'
import { PREVIOUS } from '../support/released-code.ts'
import { type MongoDeployment, startMongo } from '../support/services/mongodb.ts'
import { upgradedMongo } from '../support/upgraded-database.ts'

type Shop = Awaited<ReturnType<typeof startShop>>

const keysOf = (name: string) => Array.from({ length: 8 }, (_, n) => `${name}-${n}`)
const [BEFORE, AFTER] = [keysOf('before'), ['cut', ...keysOf('after')]]

describe.skipIf(folderOf('mongodb') === undefined)('a hot document beside the last release', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    // The server must not be the one that frees a document.
    server = await startMongo('one', { transactionLifetimeLimitSeconds: 3_600 })
  })
  afterAll(() => server.stop())

  async function open() {
    const { db, url } = await upgradedMongo(server.url)
    await db.createCollection('orders')
    await db.collection('stock').insertMany(['tea', 'jam'].map((sku) => ({ sku, sold: 0 })))
    return { db, url, old: await startShop(PREVIOUS, url), today: await startShop('today', url) }
  }

  test('a new process frees the document of a killed new one, and leaves the open transaction of an old one alone', async () => {
    const { db, url, old, today } = await open()
    const before = await buyAll([old, today], BEFORE)
    const slow = old.post('jam', 'slow', { hold: 'yes' })
    await old.ask('holds')

    await killWhileHolding(today)
    const after = await buyAll([old, await startShop('today', url)], AFTER)
    await old.ask('release')

    expect((await slow).status).toBe(201)
    await expectSoldOnce(db, [...before, ...after])
  })

  test('a new process frees the document of a killed old one, and then both sell again', async () => {
    const { db, url, old, today } = await open()
    const before = await buyAll([old, today], BEFORE)

    await killWhileHolding(old)
    const cut = { key: 'cut', number: await buy(today, 'cut') }
    const after = await buyAll([await startShop(PREVIOUS, url), today], AFTER.slice(1))

    await expectSoldOnce(db, [...before, cut, ...after])
  })
})

async function startShop(release: typeof PREVIOUS | 'today', url: string) {
  const program = await startProgram<Seller>('mongodb-seller.ts', release, { DATABASE_URL: url })
  const address = String(await program.ask('open'))
  const post = async (sku: string, key: string, headers: Record<string, string> = {}) => {
    const response = await fetch(address + sku, { method: 'POST', headers: { ...headers, 'idempotency-key': key } })
    return { status: response.status, text: await response.text() }
  }
  return { ...program, post }
}

async function killWhileHolding(shop: Shop): Promise<void> {
  const cut = shop.post('tea', 'cut', { hold: 'yes' }).catch(() => 'cut')
  await shop.ask('holds')
  await shop.kill()
  expect(await cut).toBe('cut')
}

/** All customers buy at once, half of them in each shop. Each then repeats the request in the other shop. */
function buyAll([one, other]: readonly [Shop, Shop], keys: readonly string[]) {
  return Promise.all(
    keys.map(async (key, index) => {
      const [first, second] = index % 2 === 0 ? [one, other] : [other, one]
      const number = await buy(first, key)
      expect(await buy(second, key)).toBe(number)
      return { key, number }
    }),
  )
}

async function buy(shop: Shop, key: string): Promise<number> {
  let number = 0
  await eventually(`${key} is served`, async () => {
    const { status, text } = await shop.post('tea', key)
    expect([201, 409, 503]).toContain(status)
    number = Number(text)
    return status === 201
  })
  return number
}

async function expectSoldOnce(db: Db, answers: readonly { key: string; number: number }[]): Promise<void> {
  const orders = await db.collection('orders').find({ sku: 'tea' }).sort({ number: 1 }).toArray()
  expect(orders).toMatchObject(answers.toSorted((one, other) => one.number - other.number))
  expect(orders.map(({ number }) => number)).toEqual(answers.map((_, index) => index + 1))
  expect(await db.collection('stock').findOne({ sku: 'tea' })).toMatchObject({ sold: answers.length })
}
