/** The suite measures the built package. */
import { expect, test } from 'vitest'
import { distanceSuite } from '../../bench/mongodb/distance.ts'
import { folderOf } from '../../scripts/servers/programs.ts'

test.skipIf(folderOf('mongodb') === undefined)('the round trips on MongoDB meet their goals', async () => {
  const { results } = await distanceSuite({ say: () => {} })

  expect(results).toMatchObject([
    { name: 'distance-insert', value: 4, baseline: 1, ok: true },
    { name: 'distance-route', baseline: 8, ok: true },
    { name: 'distance-checkout', baseline: 4, ok: true },
  ])
})
