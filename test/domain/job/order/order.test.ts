import { describe, expect, test } from 'vitest'
import { memory } from '../../../../tools/memory/store/index.ts'
import { debounceCases } from './debounce.cases.ts'
import { headStartCases } from './head-start.cases.ts'
import { mailerOf, StoreShop } from './mailer.ts'

const open = () => new StoreShop(memory())

describe('memory', () => {
  headStartCases(open)
  debounceCases(open)
})

test.for<[object, string]>([
  [{ headStartMs: -1 }, 'headStartMs'],
  [{ headStartMs: { days: 31 } }, 'headStartMs'],
  [{ delayMs: 1, delayMaxMs: 2 }, 'delayMaxMs needs whenExists'],
  [{ delayMs: 1, delayMaxMs: 2, whenExists: 'keepTime' }, 'delayMaxMs needs whenExists'],
  [{ delayMs: 2, delayMaxMs: 1, whenExists: 'latest' }, 'at least delayMs'],
])('add refuses %j', async ([options, message]) => {
  await expect(mailerOf(open()).add({ id: 'a' }, options)).rejects.toThrow(message)
})
