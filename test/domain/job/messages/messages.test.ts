import { describe, expect, test } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { pairOf, sharedScopeCases } from './shared-scope.cases.ts'
import { statusCases } from './status.cases.ts'

const open = () => new Shop(memory())

describe('memory', () => {
  sharedScopeCases(open)
  statusCases(open)
})

test('a signal for a job whose kind is not defined here is refused, and stores nothing', async () => {
  const store = memory()
  const shop = new Shop(store)
  const [, urgent] = pairOf(shop)
  await urgent.add('a')
  const alone = new Shop(store).once.define('alone', { exactScope: shop.name.key, handler() {} })
  await expect(alone.signal('a', 'paid', 1)).rejects.toThrow(`${urgent.name}, so define that kind here too`)
  expect(await urgent.signal('a', 'paid', 2)).toBe('early')
})
