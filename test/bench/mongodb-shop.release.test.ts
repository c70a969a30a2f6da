/** The shop of the benchmark runs on the built package. */
import { expect, onTestFinished, test } from 'vitest'
import { openShop } from '../../bench/mongodb/shop.ts'
import { sharedMongo } from '../support/mongodb.ts'

test.skipIf(sharedMongo === undefined)(
  'a shop that loads its carts with $lookup answers no customer with 503',
  async () => {
    const shop = await openShop(String(sharedMongo), 'guarded')
    onTestFinished(() => shop.close())
    expect(await shop.rush()).toMatchObject({ failures: [], missing: 0 })
  },
)
