import { ObjectId } from 'mongodb'
import { expect, test } from 'vitest'
import { whyLost } from '../../../../../src/adapters/stores/mongodb/contention/advice.ts'
import { namesIn, targetsOf } from '../../../../../src/adapters/stores/mongodb/contention/lock-names.ts'
import {
  isPromised,
  lockInCircle,
  PRECEDENCE_MS,
  withInheritedAge,
} from '../../../../../src/adapters/stores/mongodb/contention/precedence.ts'
import {
  RouteStatistics,
  SINGLES_PER_LOSS,
} from '../../../../../src/adapters/stores/mongodb/contention/route-statistics.ts'
import { fieldsNotIn, textOf } from '../../../../../src/adapters/stores/mongodb/transaction/journal.ts'

const call = (method: string, first: unknown) => ({
  database: 'shop',
  collection: 'stock',
  method,
  given: [first],
  at: 2,
})
const nameOf = (filter: unknown, method = 'updateOne') => targetsOf(call(method, filter))[0]?.name

test('a read, a write and a bulk write give a document the same name', () => {
  const [read] = namesIn(call('findOne', {}), { _id: 7 }).keys()
  const bulk = [{ insertOne: { document: {} } }, { updateOne: { filter: { _id: 7 } } }]
  expect([nameOf({ _id: 7, version: 2 }), nameOf(bulk, 'bulkWrite')]).toEqual([read, read])
  expect(nameOf({ _id: '7' })).not.toBe(read)
})

const JOIN = { $lookup: { from: 'products', as: 'found' } }
const namesOf = (collection: string, _id: unknown) => targetsOf({ ...call('updateOne', { _id }), collection })[0]?.name

test.for<[string, object[], object, [string, number][]]>([
  ['its own documents', [], { _id: 1 }, [['stock', 1]]],
  ['the document of its $match', [{ $match: { _id: 1 } }], { left: 3 }, [['stock', 1]]],
  [
    'joined ones',
    [JOIN],
    { _id: 1, found: [{ _id: 2 }] },
    [
      ['stock', 1],
      ['products', 2],
    ],
  ],
  ['joined ones that were moved', [JOIN], { _id: null, items: [{ product: { _id: 2 } }] }, [['products', 2]]],
  [
    'a joined one as the root',
    [JOIN, { $replaceWith: '$found' }],
    { _id: 2 },
    [
      ['stock', 2],
      ['products', 2],
    ],
  ],
  [
    'those of a join in a join in a facet',
    [{ $facet: { all: [{ $lookup: { from: 'lines', as: 'a.lines', pipeline: [JOIN] } }] } }],
    { all: [{ lines: [{ _id: 3, found: [{ _id: 2 }] }] }] },
    [
      ['lines', 3],
      ['products', 2],
    ],
  ],
])('an aggregation names %s', ([, stages, found, names]) => {
  expect([...namesIn(call('aggregate', stages), [found])]).toEqual(
    names.map(([collection, id]) => [namesOf(collection, id), collection]),
  )
})

test('an aggregation that has renamed the ids of joined documents names its ObjectIds', () => {
  const [cart, product] = [new ObjectId(), new ObjectId()]
  const names = namesIn(call('aggregate', [JOIN]), [{ _id: cart, lines: [{ product, stock: 3 }] }])
  expect([...names.keys()]).toEqual([namesOf('stock', cart), namesOf('products', product)])
})

test('the warning of a lost request names the fields that differed, without values, and advice for that call', () => {
  const cart = (stock: number) => [
    { _id: 1, note: 'a, {b}', tags: ['x'], found: [{ cents: 9, stock }], by: { 'ada@shop': stock } },
  ]
  const fields = fieldsNotIn(textOf(cart(5)), cart(4))
  expect(fields).toEqual(['found.stock', 'by.*'])
  const advice = (method: string, first: unknown) => whyLost(call('bulkWrite', []), call(method, first), fields, false)
  expect(advice('aggregate', [JOIN])).toMatch(/^aggregate\(\) .* result \(found.stock, by.\*\) .* \$unset/)
  expect(advice('findOne', {})).toContain('projection')
  expect([advice('aggregate', [JOIN]), advice('aggregate', [])].join()).not.toContain('$inc')
})

test('filters share a queue only if they differ in no more than a condition', () => {
  expect(nameOf({ sku: 'tea', left: { $gte: 2 } })).toBe(nameOf({ sku: 'tea', left: { $gte: 1 } }))
  const others = [1, 2].flatMap((n) => [{ sku: n }, { _id: { $in: [n] } }, { $or: [{ n }] }, { at: { $lt: n } }])
  expect(new Set(others.map((filter) => nameOf(filter))).size).toBe(others.length)
})

/** Each letter is a lock. The id of a poll is the locks that it holds. */
const poll = (holds: string, wants: string, sinceMs = 0) => ({
  id: holds,
  holds: holds.split(''),
  wants: [wants],
  sinceMs,
})

test('only a circle through its own lock is a deadlock of a wait', () => {
  expect(lockInCircle(poll('xa', 'b'), [poll('c', 'a'), poll('b', 'c')])).toBe('a')
  expect(lockInCircle(poll('xa', 'b'), [poll('b', 'c'), poll('c', 'b'), poll('d', 'a')])).toBeUndefined()
})

test('only one work of a circle gives way', () => {
  const circle = [poll('a', 'b'), poll('b', 'c'), poll('c', 'a')]
  expect(circle.map((own) => lockInCircle(own, circle))).toEqual([undefined, undefined, 'c'])
})

test('a lock is promised only to a clearly older work that wants it', () => {
  const others = [poll('a', 'b')]
  expect(isPromised(['b'], PRECEDENCE_MS + 1, others)).toBe(true)
  expect(isPromised(['b'], PRECEDENCE_MS, others)).toBe(false)
  expect(isPromised(['a'], PRECEDENCE_MS + 1, others)).toBe(false)
})

test('a work does not give way to an older one that needs its lock', () => {
  const others = [{ ...poll('', 'b'), wants: ['a', 'b'] }]
  const { wants, sinceMs } = withInheritedAge(poll('a', 'b', 10 * PRECEDENCE_MS), others)
  expect(isPromised(wants, sinceMs, others)).toBe(false)
})

test('a loss makes a limited number of requests of that route run singly', () => {
  const statistics = new RouteStatistics()
  statistics.lost('orders')
  expect(statistics.takeSingle('carts')).toBe(false)
  const singles = Array.from({ length: 2 * SINGLES_PER_LOSS }, () => statistics.takeSingle('orders'))
  expect(singles.lastIndexOf(true)).toBe(SINGLES_PER_LOSS - 1)
})
