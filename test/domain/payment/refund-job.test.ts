import { describe, expect, test } from 'vitest'
import { rejected } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { Shop } from '../job/cancel/cancel.cases.ts'
import { call } from '../job/ending/left.cases.ts'
import { charge, undoCases } from '../job/step/undo.cases.ts'
import { deliverCases } from '../job/wait/deliver.cases.ts'
import { directionCases } from './direction.cases.ts'
import { refundJobCases } from './refund-job.cases.ts'
import { orderOf, refundOf, workAll } from './refund-shop.ts'

const open = () => new Shop(memory())
const handler = () => {}
const WITH_TENANT = { exactScope: undefined, scope: () => 'acme' }

describe('deliver', () => deliverCases(open))
describe('the refund job', () => refundJobCases(open))
describe('the direction of money', () => directionCases(open))
describe('undo', () => undoCases(open))

test('the advice for a refused refund says that a redrive would send it again', async () => {
  const shop = open()
  await refundOf(shop, { handler: call('refund', { call: () => Response.json({}, { status: 400 }) }) }).add({ id: 'A' })
  await workAll(shop)
  const { advice } = await shop.once.admin.standstills()
  expect(advice).toMatchObject([{ state: 'parked', text: expect.stringContaining('done by hand') }])
})

test.for<[string, object, object]>([
  ['a retentionMs above', { retentionMs: 86_400_000 }, {}],
  ['encryption too', { encryption: null }, { encryption: { current: 'a', keys: { a: keyOf(1) } } }],
  ['perTenant: true', {}, WITH_TENANT],
  ['to drop perTenant', { perTenant: true }, {}],
])('a refund kind that needs %s fails in define, or before the call (%#)', async ([cure, ofRefund, ofOrder]) => {
  const shop = open()
  const refund = refundOf(shop, ofRefund)
  expect(() => orderOf(shop, handler, { ...ofOrder, whenUnused: { paid: refund } })).toThrow(`needs ${cure}`)
  const kind = orderOf(shop, charge(refund, { call: () => shop.apply('charge') }), ofOrder)
  await expect(kind.run(kind.job(null))).rejects.toThrow(`needs ${cure}`)
  expect(shop.done).toEqual([])
})

test('whenUnused takes only kinds of the same store, by valid names', () => {
  const shop = open()
  const define = (whenUnused: unknown) => () => orderOf(shop, handler, { whenUnused: whenUnused as never })
  expect(define(refundOf(shop))).toThrow('{ paid: refund }')
  expect(define({ paid: undefined })).toThrow('takes kinds from once.defineRefund')
  expect(define({ paid: shop.once.define('plain', { handler }) })).toThrow('takes kinds from once.defineRefund')
  expect(define({ 'is paid': refundOf(shop) })).toThrow("a signal's name")
  expect(define({ paid: refundOf(open()) })).toThrow('the same store')
})

test('a payment cannot be sent in a second way', async () => {
  const shop = open()
  const refund = refundOf(shop)
  const kind = orderOf(shop, handler, { whenUnused: { paid: refund } })
  const { key } = shop.name
  await expect(kind.deliver(key, 'paid', 'A')).rejects.toThrow('notFound')
  await kind.add(null)
  await expect(kind.signal(key, 'paid', { id: 'A' })).rejects.toThrow('.deliver')
  await expect(kind.deliver(key, 'payed', 'A')).rejects.toThrow('a name of whenUnused')
  await expect(kind.deliver(key, 'paid', { id: 'A' } as never)).rejects.toThrow('a string or an integer')
  await expect(kind.deliver(key, 'paid', 'A'.repeat(256))).rejects.toThrow('256 bytes')
})

test('a refund kind starts no second job for a payment, also in a process that knows none of its payers', async () => {
  const refund = refundOf(open())
  await expect(refund.start({ scope: 'refunds', key: 'A', payload: { id: 'A' } })).rejects.toThrow('add({ id })')
  await expect(refund.add({ id: 'A' }, { whenExists: 'latest' })).rejects.toThrow('add({ id })')
  await expect(refund.add({ id: 'A', cents: 1 } as never)).rejects.toThrow('add({ id })')
  await expect(refund.add({ id: 7 } as never)).rejects.toThrow('id as text')
})

test.for(['key', 'scope', 'exactScope', 'schema', 'whenRefused'])('defineRefund takes no %s', (option) => {
  expect(() => refundOf(open(), { [option]: handler })).toThrow(`takes no ${option}`)
})

test('a refund job that gets a 402 is parked, whatever its step is called', async () => {
  const shop = open()
  const giveBack = call('give-back', { provider: 'generic', call: () => Response.json({}, { status: 402 }) })
  const refund = refundOf(shop, { handler: giveBack })
  await refund.add({ id: 'A' })
  await workAll(shop)
  expect(await shop.once.admin.unfinished()).toMatchObject([{ kind: refund.name, state: 'parked' }])
})

test('the tenant of a refund is the whole result of exactScope', async () => {
  const shop = open()
  const refund = refundOf(shop, { perTenant: true })
  const options = { exactScope: () => ['orders', 'acme'], whenUnused: { paid: refund } }
  const kind = orderOf(shop, () => rejected('NO'), options)
  await kind.run(kind.job(null))
  await kind.deliver(kind.job(null), 'paid', 'A')
  await workAll(shop)
  expect(shop.done).toEqual(['A of orders,acme'])
})

test('a wrong undo fails before its step', async () => {
  const shop = open()
  const work = () => shop.apply('write')
  await shop.once.run(shop.job, async (op) => {
    await expect(op.transaction('a', work, { undo: refundOf(shop) as never })).rejects.toThrow('takes a function')
    await expect(op.transaction('a'.repeat(96), work, { undo: work })).rejects.toThrow(':undo')
    await expect(charge(work as never, { call: work })(op)).rejects.toThrow('takes kinds')
    op.onRejected('b', () => expect(op.transaction('b', work, { undo: work })).rejects.toThrow('takes no undo'))
    return rejected('NO')
  })
  expect(shop.done).toEqual([])
})

test.for<[unknown, unknown]>([
  [7, '7'],
  ['7', [7]],
  [['7'], 7],
  [
    [7, 'eu', '8'],
    ['7', 'eu', 8],
  ],
])('a refund with the tenant %j is the job of the tenant %j', async ([first, second]) => {
  const shop = open()
  const refund = refundOf(shop, { perTenant: true })
  const add = (tenant: unknown) => refund.add({ id: 'A', tenant } as never)
  expect([await add(first), await add(second)]).toEqual(['started', 'exists'])
  expect((await shop.once.transaction(shop.job, () => add(second))).value).toBe('exists')
  await workAll(shop)
  expect([await add(second), shop.done.length]).toEqual(['exists', 1])
})
