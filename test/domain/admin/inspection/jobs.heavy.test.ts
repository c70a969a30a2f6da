import { describe, expect, test } from 'vitest'
import type { StoreHarness } from '../../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { searchedStores } from '../search/stores.ts'
import { jobsCases, openShop } from './jobs.cases.ts'

describe.each(searchedStores(sharedMongo))('on %s', (_, harness) => jobsCases(harness))

test('more delayed jobs than one page reads hide no due job, and the next page skips none', async () => {
  const { once, mail, pay, keys } = await openShop(memoryHarness as StoreHarness)
  const job = (scope: string, key: string, days: number) => ({ scope, key, payload: null, delayMs: days * 86_400_000 })
  for (let batch = 0; batch < 11; batch += 1)
    await mail.startMany(Array.from({ length: 1_000 }, (_, at) => job('globex', `${batch}-${at}`, 1)))
  await mail.startMany([job('acme', 'now', 0), job('acme', 'later', 2)])
  await pay.start({ scope: 'acme', key: 'last', payload: '' }, { delayMs: 3 * 86_400_000 })
  expect(await once.admin.jobs({ state: 'due' })).toEqual({
    jobs: [expect.objectContaining({ key: 'now' })],
    kinds: ['mail', 'pay'],
  })
  expect(await keys({ scope: 'acme' })).toEqual(['now', 'later', 'last'])
})
