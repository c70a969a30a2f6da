/** `explore` on examples/starters/checkout, with Stripe's SDK against the stand-in. */
import { resolve } from 'node:path'
import { expect, test, vi } from 'vitest'
import { builtExplore } from '../support/built-explore.ts'
import { checkMoneyAndMerchant as check, checkoutOptions } from '../support/scenes/explored-checkout.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

const { openShop } = await import(resolve('examples/starters/checkout/shop.ts'))

test('under every single fault each payment ends with a seat or a refund', async () => {
  const { schedules } = await builtExplore({ ...checkoutOptions(openShop), check, faultsMax: 1 })
  expect(schedules).toBeGreaterThan(60)
})
