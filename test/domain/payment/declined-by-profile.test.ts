/** Some providers decline inside a 200. The shapes are those of their APIs and SDKs. */
import { describe, expect, test } from 'vitest'
import { type EffectOptions, found, type ProviderName } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { answer, keyOf, listed, SOON, WAITS } from '../effect/failure-setup.ts'
import { ACT, DOWN, down, Shop } from '../job/cancel/cancel.cases.ts'

type Options = Partial<EffectOptions<null, unknown>>

const DECLINED = { state: 'rejected', rejection: { status: 402, codes: ['DECLINED'] } }
const BOOKED = { state: 'succeeded', value: 'booked' }
const FAILED = { id: 'tr_1', status: 'failed' }
const CHARGE = { request: null, delivery: 'at-most-once', provider: 'mollie', facts: { direction: 'in' } } as const

const units = (payments: object) => [{ payments }]
const captures = (...statuses: string[]) => ({ captures: statuses.map((status) => ({ status })) })
const paypalOrder = (payments: object) => ({ id: 'o1', status: 'COMPLETED', purchase_units: units(payments) })
const graphql = (field: string, status: string) => ({ data: { mutation: { [field]: { id: 't1', status } } } })
const axios = (data: unknown) => ({ status: 200, statusText: 'OK', headers: {}, config: {}, data })

async function ended(options: Options) {
  const shop = new Shop(memory())
  const effect = { ...CHARGE, call: () => FAILED, ...options }
  const kind = shop.define((op) => op.effect('pay', effect).then(() => 'booked'), SOON)
  return { shop, outcome: await kind.run(shop.job, WAITS) }
}

const outcomeOf = async (options: Options) => (await ended(options)).outcome

describe.for<[ProviderName, string, object, object]>([
  ['mollie', 'failed', FAILED, { status: 'paid' }],
  ['mollie', 'canceled', { status: 'canceled' }, { status: 'open' }],
  ['mollie', 'expired', { status: 'expired' }, { status: 'authorized' }],
  ['adyen', 'Refused', { resultCode: 'Refused' }, { resultCode: 'Authorised' }],
  ['adyen', 'Error', { resultCode: 'Error' }, { resultCode: 'Pending' }],
  ['adyen', 'Cancelled', { resultCode: 'Cancelled' }, { resultCode: 'RedirectShopper' }],
  ['paypal', 'capture', { status: 'DECLINED' }, { status: 'PENDING' }],
  ['paypal', 'order', paypalOrder(captures('DECLINED')), paypalOrder(captures('FAILED', 'COMPLETED'))],
  [
    'paypal',
    'authorization',
    paypalOrder({ authorizations: [{ status: 'DENIED' }] }),
    paypalOrder({ authorizations: [{ status: 'DENIED' }], ...captures('COMPLETED') }),
  ],
  [
    'paypal',
    'order of the SDK',
    { status: 'COMPLETED', purchaseUnits: units(captures('DECLINED')) },
    { status: 'COMPLETED', purchaseUnits: units(captures('COMPLETED')) },
  ],
  ['braintree', 'charge', graphql('transaction', 'PROCESSOR_DECLINED'), graphql('transaction', 'AUTHORIZED')],
  ['braintree', 'capture', graphql('transaction', 'SETTLEMENT_DECLINED'), graphql('transaction', 'SETTLING')],
  ['braintree', 'refund', graphql('refund', 'FAILED'), graphql('refund', 'SUBMITTED_FOR_SETTLEMENT')],
  ['braintree', 'reversal', graphql('reversal', 'GATEWAY_REJECTED'), graphql('reversal', 'VOIDED')],
  [
    'braintree',
    'result of the SDK',
    { success: false, transaction: { status: 'processor_declined' } },
    { success: true, transaction: { status: 'submitted_for_settlement' } },
  ],
])('%s, %s', ([provider, , declined, other]) => {
  test.for<[string, (body: object) => Options]>([
    ['as the result', (body) => ({ call: () => body })],
    [
      'from reconcile',
      (body) => ({
        call: () => answer(504, { 'retry-after': '0' }),
        delivery: 'reconciled',
        reconcile: () => found(body),
      }),
    ],
    [
      'in a Response of fetch',
      (body) => ({ call: () => Response.json(body), keep: (one) => (one as Response).json().then(() => 1) }),
    ],
    ['in a response of axios', (body) => ({ call: () => axios(body) })],
    ['in a body of text', (body) => ({ call: () => ({ statusCode: 200, headers: {}, body: JSON.stringify(body) }) })],
    ["in a response of PayPal's SDK", (body) => ({ call: () => ({ statusCode: 201, headers: {}, result: body }) })],
  ])('is a decline %s, although keep drops its status, and another status is none', async ([, given]) => {
    const { shop, outcome } = await ended({ provider, keep: () => 1, ...given(declined) })
    expect([outcome, (await shop.steps())[0]?.state, await listed(shop)]).toMatchObject([DECLINED, 'refused', []])
    expect(await outcomeOf({ provider, keep: () => 1, ...given(other) })).toMatchObject(BOOKED)
  })
})

test('a decline has the id of its payment, also if keep would throw', async () => {
  expect(await outcomeOf({ keep: down })).toMatchObject({ rejection: { id: 'tr_1' } })
})

test('a Response that the call has read is judged by what keep returns', async () => {
  const call = async () => {
    const response = Response.json(FAILED)
    return Object.assign(response, { content: await response.json() })
  }
  expect(await outcomeOf({ call, keep: (one) => (one as { content: unknown }).content })).toMatchObject(DECLINED)
})

test('a failed refund is a refusal that is listed', async () => {
  const shop = new Shop(memory())
  const kind = shop.define((op) =>
    op.effect('refund', { ...CHARGE, facts: { direction: 'refund' }, call: () => FAILED }),
  )
  await kind.start(shop.job)
  await shop.work(kind)
  expect(await shop.once.admin.refused()).toHaveLength(1)
})

test.for<[string, Options]>([
  ['a call without a direction', { facts: { reference: 'order-7' } }],
  ['a void at Mollie', { facts: { direction: 'refund' }, call: () => ({ status: 'canceled' }) }],
  ['a void at Adyen', { facts: { direction: 'refund' }, provider: 'adyen', call: () => ({ resultCode: 'Cancelled' }) }],
  ['a call with declined', { declined: () => false }],
  ['a call with another profile', { provider: 'generic' }],
])('%s gets its result', async ([, options]) => {
  expect(await outcomeOf(options)).toMatchObject(BOOKED)
})

test('a stored result is replayed, because its handler has built on it', async () => {
  const shop = new Shop(memory())
  const run = (provider: ProviderName, use: (payment: unknown) => unknown) =>
    shop.once.run(shop.job, (op) => op.effect('pay', { ...CHARGE, provider, call: () => FAILED }).then(use))
  await expect(run('generic', down)).rejects.toBe(DOWN)
  expect(await run('mollie', (payment) => payment)).toMatchObject({ value: FAILED })
})

test.for([
  ['failed', DECLINED],
  ['paid', BOOKED],
] as const)('after a lost response, the status %s from a webhook is judged too', async ([status, outcome]) => {
  const shop = new Shop(memory())
  const run = () => shop.once.run(shop.job, (op) => op.effect('pay', { ...CHARGE, call: down }).then(() => 'booked'))
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await shop.once.admin.resolve(await keyOf(shop), found({ id: 'tr_1', status }), ACT)
  expect(await run()).toMatchObject(outcome)
})
