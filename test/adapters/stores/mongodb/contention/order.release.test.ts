import type { Db } from 'mongodb'
import { describe, expect, test } from 'vitest'
import { PRECEDENCE_MS } from '../../../../../src/adapters/stores/mongodb/contention/precedence.ts'
import { OPERATIONS } from '../../../../../src/adapters/stores/mongodb/operation/documents.ts'
import { Latch } from '../../../../support/http/latch.ts'
import { sharedMongo } from '../../../../support/mongodb.ts'
import { mongoMarket, PATIENT, products, type Stall, sell, take } from '../../../../support/scenes/mongodb-market.ts'

/** Has the product until the returned function is called. */
async function hold({ route }: Stall, product: number): Promise<() => Promise<number>> {
  const latch = new Latch()
  const status = route((tx) => take(tx, product).then(() => latch.wait()), `hold-${product}`)()
  await latch.reached
  return () => {
    latch.open()
    return status
  }
}

/** Resolves after a store has read the wait of another, and that wait is older than any new request, even if later reads are slow. */
function readOfOldWait({ client }: Db): Promise<void> {
  return new Promise((resolve) => {
    client.on('commandSucceeded', ({ reply }) => {
      const lists = (reply as { cursor?: { firstBatch?: { polls?: { waitedMs: number }[] }[] } }).cursor?.firstBatch
      if (Number(lists?.[0]?.polls?.[0]?.waitedMs) > 10 * PRECEDENCE_MS) resolve()
    })
  })
}

describe.skipIf(sharedMongo === undefined)('the order of requests that wait for documents', () => {
  test('a basket keeps its place from one product to the next', async () => {
    const { stall, waiting } = await mongoMarket()
    const shop = await stall()
    const [releaseFirst, releaseSecond] = [await hold(shop, 0), await hold(shop, 1)]
    const served: number[] = []
    const post = shop.route(async (tx, customer) => {
      for (const product of customer === 0 ? [0, 1] : [1]) await take(tx, product)
      served.push(customer)
    })
    const statuses = [post(0)]
    await waiting(1)
    statuses.push(post(1))
    await waiting(2)
    await releaseFirst()
    // The end of the first holder's lock is a rollback too.
    await waiting(4)
    // The basket joins the queue after the answer to its rollback, and this request takes longer than that.
    await shop.route((tx) => sell(tx, 2), 'other')()
    await releaseSecond()
    expect([await Promise.all(statuses), served]).toEqual([
      [201, 201],
      [0, 1],
    ])
  })

  test('new requests do not take a product from the older basket of another process', async () => {
    const { stall, waiting, commands, db } = await mongoMarket()
    const [busy, other] = [await stall(), await stall()]
    const release = await hold(busy, 0)
    const served: string[] = []
    const single = busy.route(async (tx, product) => {
      await take(tx, product)
      served.push(`product ${product}`)
    })
    const basket = other.route(async (tx) => {
      await products(tx)
        .find({ _id: { $in: [0, 1] } })
        .toArray()
      for (const product of [0, 1]) await sell(tx, product)
      served.push('basket')
    })
    const known = readOfOldWait(db)
    const statuses = [single(0)]
    await waiting(1)
    statuses.push(basket())
    await known
    const takes = () => commands.filter((name) => name === 'findAndModify').length
    const takesBefore = takes()
    statuses.push(single(1))
    await expect.poll(takes, PATIENT).toBeGreaterThan(takesBefore)
    expect(await single(2)).toBe(201)
    await release()
    expect(new Set(await Promise.all(statuses))).toEqual(new Set([201]))
    expect(served.indexOf('basket')).toBeLessThan(served.indexOf('product 1'))
    await expect
      .poll(() => db.collection(OPERATIONS.name).countDocuments({ polls: { $exists: true } }), PATIENT)
      .toBe(0)
  })

  test("a request's locks are freed before the answer to its commit", async () => {
    const { stall, db } = await mongoMarket()
    const post = (await stall()).route((tx) => take(tx, 0))
    const events: string[] = []
    db.client.on('commandStarted', ({ commandName }) => commandName === 'abortTransaction' && events.push('freeing'))
    db.client.on(
      'commandSucceeded',
      ({ commandName }) => commandName === 'commitTransaction' && events.push('committed'),
    )
    expect([await post(), events]).toEqual([201, ['freeing', 'committed']])
  })
})
