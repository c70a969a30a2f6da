/** The testing guide's booking, with pairs of faults. */
import { expect, test } from 'vitest'
import { runExample } from '../support/example.ts'

test('examples/tests/explore.test.ts passes', async () => {
  await expect(runExample('examples/tests/explore.test.ts', {}, 1_100_000)).resolves.toBeDefined()
})
