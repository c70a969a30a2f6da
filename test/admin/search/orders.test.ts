/** The texts that find an order, and what the command and the console show of it. */
import { expect, test } from 'vitest'
import { hashOf } from '../../../src/domain/stored/call-hashes.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { hitsText } from '../../../tools/cli/list/search-results.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { idsOf, pay } from './orders.ts'

const open = () => createOnce({ store: memory(), quiet: true, purge: false }) as LiveOnce<unknown>

test.for([
  ['ch_1', { customer: { id: 'cus_1' }, id: 'ch_1' }],
  ['ch_1', 'ch_1'],
  ['4711', { id: 4711 }],
  ['8815', { pspReference: '8815' }],
  ['sq "1"', { payment: { id: 'sq "1"' }, note: '\0' }],
] as const)('%s finds the result %j', async ([text, result]) => {
  const once = open()
  const id = await pay(once, ' Müller/7 ', result)
  expect([await idsOf(once, text), await idsOf(once, 'Müller/7'), await idsOf(once, 'cus_1')]).toEqual([[id], [id], []])
})

test('a reference does not find another one with the same hash', async () => {
  const once = open()
  expect(hashOf('order-19537', undefined)).toBe(hashOf('order-32133', undefined))
  await pay(once, 'order-19537', null)
  expect(await idsOf(once, 'order-32133')).toEqual([])
})

test('the stored hashes keep their format', () => {
  expect([undefined, new Uint8Array(32)].map((key) => hashOf('order-7', key))).toMatchInlineSnapshot(`
    [
      8045524994,
      3985559343051105,
    ]
  `)
})

test('the command lists each charge with reference and amount, and without control characters', async () => {
  const once = open()
  for (const id of ['ch_1', 'ch_2']) await pay(once, 'order-7\u001b', { id })
  const text = hitsText(await once.admin.find({ scope: 'acme' }))
  expect(text.match(/charge done +order-7.* 12\.50 EUR +more than once/g)).toHaveLength(2)
  expect(text).not.toContain('\u001b')
})
