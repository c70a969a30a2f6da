import { describe, expect, test } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { headStartCases } from './head-start.cases.ts'
import { mailerOf, StoreShop } from './mailer.ts'

const open = () => new StoreShop(memory())

describe('memory', () => {
  headStartCases(open)
})

test.for<[object, string]>([
  [{ headStartMs: -1 }, 'headStartMs'],
  [{ headStartMs: { days: 31 } }, 'headStartMs'],
])('add refuses %j', async ([options, message]) => {
  await expect(mailerOf(open()).add({ id: 'a' }, options)).rejects.toThrow(message)
})
