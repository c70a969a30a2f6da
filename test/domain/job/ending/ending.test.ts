import { describe, expect, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { withOverrides } from '../../../../src/shared/with-overrides.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { changedCases } from './changed.cases.ts'
import { call, cancelAfter, leftCases, MONEY } from './left.cases.ts'

const inMemory = () => memory() as Store<unknown>

describe('memory', () => {
  leftCases(() => new Shop(inMemory()))
  changedCases(() => new Shop(inMemory()))
})

test('with a store that keeps no verdicts, a warning names the left step', async () => {
  const store = inMemory()
  const shop = new Shop(withOverrides(store, { jobs: withOverrides(store.jobs, { left: undefined }) }))
  await cancelAfter(shop, call('charge'))
  expect(shop.warnings).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining('leaves step "charge"') }),
  )
})

test.each([false, true])('the list has the key and the facts, unless they are encrypted: %s', async (isEncrypted) => {
  const shop = new Shop(inMemory(), isEncrypted)
  await cancelAfter(shop, call('charge', MONEY))
  const [{ key, facts } = {}] = await shop.once.admin.unaccounted()
  expect({ key, facts }).toEqual(isEncrypted ? { key: null } : { key: shop.name.key, ...MONEY })
})
