import { expect, test } from 'vitest'
import { missingFacts } from '../../scripts/docs/option-facts.ts'
import { integer, OptionTable } from '../../src/shared/option-table.ts'

const table = new OptionTable<{ waitMs?: number | undefined; leaseMs?: number | undefined }>(() => ({
  waitMs: ({ leaseMs }) => integer(1, leaseMs, leaseMs),
  leaseMs: integer(10, 86_400_000, 1_000),
}))

test('a row can depend on a later one, and one call does not change the defaults of the next', () => {
  expect(table.read('call', { leaseMs: 50 })).toEqual({ waitMs: 50, leaseMs: 50 })
  expect(table.read('call', { leaseMs: undefined })).toEqual({ waitMs: 1_000, leaseMs: 1_000 })
  expect(() => table.read('call', { leaseMs: 50, waitMs: 51 }, 'call ')).toThrow(
    'call waitMs must be a whole number from 1 to 50, got 51',
  )
})

test('inherited options count', () => {
  expect(table.read('call', Object.create({ leaseMs: 50 })).leaseMs).toBe(50)
})

test.each([
  ['Default 1_000; 10 to 24 hours.', []],
  ['Default 10_000; 10 to 24 hours.', ['Default 1000']],
  ['Default 1_000; 110 to 24 hours.', ['10 to 86400000']],
  ['The lease.', ['Default 1000', '10 to 86400000']],
])('the docstring "%s" lacks %j', (docstring, missing) => {
  expect(missingFacts(table, 'leaseMs', docstring)).toEqual(missing)
})
