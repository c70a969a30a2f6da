/** The other payload that the drill sends under the same key if the file names no such payload. */
import { expect, test } from 'vitest'
import type { RequestDelivery } from '../../../tools/drill/file/format.ts'
import { checkedDrill } from '../../../tools/drill/file/validate.ts'
import { otherPayloadOf } from '../../../tools/drill/run/find-windows.ts'

const other = (body: unknown): unknown => {
  const deliver: RequestDelivery = { path: '/orders', headers: { 'Idempotency-Key': 'k-1' }, body }
  const file = { default: { start: () => {}, effects: 'select 1', deliver } }
  return (otherPayloadOf(checkedDrill(file, 'orders.ts')) as RequestDelivery | undefined)?.body
}

test('R48: another payload differs in every number and text of the JSON, however deep they are', () => {
  expect(other({ ref: 'a', gift: true, order: { lines: [{ sku: 'b', amount: 1 }], note: null } })).toEqual({
    ref: 'a-other',
    gift: true,
    order: { lines: [{ sku: 'b-other', amount: 2 }], note: null },
  })
  expect(other([{ sku: 'b' }])).toEqual([{ sku: 'b-other' }])
})

test('another payload keeps the members that name an owner, because the key may be unique for each owner', () => {
  const owners = { customerId: 'c', tenant_id: 1, from: 'a', fromAccountId: 2, user: 'u' }
  expect(other({ ...owners, to: 'b', account: { name: 'n' }, users: 3 })).toEqual({
    ...owners,
    to: 'b-other',
    account: { name: 'n-other' },
    users: 4,
  })
})

test.each([
  ['only an owner', { customerId: 'c' }],
  ['an empty object', {}],
  ['only booleans', { gift: true, lines: [] }],
  ['text that may be anything', '{"ref":"a"}'],
  ['nothing', undefined],
])('R48: no other payload is invented where the same one would come again: %s', (_what, body) => {
  expect(other(body)).toBeUndefined()
})
