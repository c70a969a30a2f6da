/** The testing guide's marketplace, with two customers, a listener and a payment that is processing. */
import { expect, test } from 'vitest'
import { runExample } from '../support/example.ts'

test('examples/tests/market.test.ts passes', async () => {
  await expect(runExample('examples/tests/market.test.ts', {}, 1_100_000)).resolves.toBeDefined()
})
