import { expect, test } from 'vitest'
import { lockInCircle } from '../../../../../src/adapters/stores/mongodb/contention/deadlocks.ts'
import { Habits, SINGLES_PER_LOSS } from '../../../../../src/adapters/stores/mongodb/contention/habits.ts'
import { namesIn, targetsOf } from '../../../../../src/adapters/stores/mongodb/contention/names.ts'

const call = (method: string, first: unknown) => ({
  database: 'shop',
  collection: 'stock',
  method,
  given: [first],
  at: 2,
})
const nameOf = (filter: unknown, method = 'updateOne') => targetsOf(call(method, filter))[0]?.name

test('a read, a write and a bulk write give a document the same name', () => {
  const [read] = namesIn(call('findOne', {}), { _id: 7 })
  const bulk = [{ insertOne: { document: {} } }, { updateOne: { filter: { _id: 7 } } }]
  expect([nameOf({ _id: 7, version: 2 }), nameOf(bulk, 'bulkWrite')]).toEqual([read, read])
  expect(nameOf({ _id: '7' })).not.toBe(read)
})

test('filters share a queue only if they differ in no more than a condition', () => {
  expect(nameOf({ sku: 'tea', left: { $gte: 2 } })).toBe(nameOf({ sku: 'tea', left: { $gte: 1 } }))
  const others = [1, 2].flatMap((n) => [{ sku: n }, { _id: { $in: [n] } }, { $or: [{ n }] }, { at: { $lt: n } }])
  expect(new Set(others.map((filter) => nameOf(filter))).size).toBe(others.length)
})

test('only a circle through its own lock is a deadlock of a wait', () => {
  const wait = (holds: string, wants: string) => ({ holds: holds.split(''), wants: [wants] })
  expect(lockInCircle(wait('xa', 'b'), [wait('c', 'a'), wait('b', 'c')])).toBe('a')
  expect(lockInCircle(wait('a', 'b'), [wait('b', 'c'), wait('c', 'b'), wait('d', 'a')])).toBeUndefined()
})

test('a loss makes a limited number of requests of that route run singly', () => {
  const habits = new Habits()
  habits.lost('orders')
  expect(habits.takeSingle('carts')).toBe(false)
  const singles = Array.from({ length: 2 * SINGLES_PER_LOSS }, () => habits.takeSingle('orders'))
  expect(singles.lastIndexOf(true)).toBe(SINGLES_PER_LOSS - 1)
})
