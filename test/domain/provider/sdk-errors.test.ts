/** The errors have the members that the named version of each client sets. */
import { Readable } from 'node:stream'
import Stripe from 'stripe'
import { expect, test } from 'vitest'
import { classifyAnswer, classifyFailure } from '../../../src/domain/provider/index.ts'
import { createOnce, providers } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const body = {
  error: { errors: [{ reason: 'idempotent_creation_conflict', links: { conflicting_resource_id: 'PM1' } }] },
}
const [status, headers, text] = [409, { 'retry-after': '7' }, JSON.stringify(body)]
const response = () => new Response(text, { status, headers })
const RETRY = { 'stripe-should-retry': 'true' }
const REPLAYED = { 'idempotent-replayed': 'true' }

test.for<[string, object]>([
  [
    'gocardless-nodejs 10',
    { code: status, errors: body.error.errors, response: { statusCode: status, headers, body } },
  ],
  ['got 14', { code: 'ERR_NON_2XX_3XX_RESPONSE', response: { statusCode: status, headers, body: text } }],
  ['axios 1', { status, response: { status, headers, data: body } }],
  ['superagent 10', { status, response: { status, headers, text, body: {} } }],
  ['ofetch 1', { status, data: body, response: response() }],
  ['square 46', { statusCode: status, body, rawResponse: { status, headers: new Headers(headers) } }],
  ['@shopify/shopify-api 13', { response: { code: status, statusText: '', headers, body } }],
])('an error of %s is read like its response', ([, thrown]) => {
  const expected = classifyAnswer(providers.gocardless, { status, headers, body })
  expect(classifyFailure(providers.gocardless, thrown)).toEqual({ ...expected, existingId: 'PM1', retryAfterMs: 7_000 })
})

test.for<[string, () => unknown]>([
  ['an error of ky 1', () => ({ response: response() })],
  ['a thrown Response', response],
])('the unread body of %s is read', async ([, thrown]) => {
  const call = () => {
    throw thrown()
  }
  const { value } = await createOnce({ store: memory() }).run({ scope: 'shop', key: '7', payload: null }, (op) =>
    op.effect('charge', { request: null, delivery: 'keyed', provider: 'gocardless', call }),
  )
  expect(value).toEqual({ id: 'PM1' })
})

const errors = [{ extensions: { code: 'THROTTLED' } }]
const ofSquare = { name: 'SquareError', errors: [{ code: 'Unknown' }] }

test.for<[string, string, keyof typeof providers, object]>([
  [
    "a throttle in Shopify's SDK",
    'transient',
    'shopify',
    { response: { status: 200 }, body: { errors: { graphQLErrors: errors } } },
  ],
  ['a throttle in graphql-request', 'transient', 'shopify', { response: { status: 200, data: {}, errors } }],
  ["a throttle in Braintree's SDK", 'transient', 'braintree', { type: 'tooManyRequestsError' }],
  [
    "a throttle in AWS's SDK",
    'transient',
    'aws',
    { name: 'Throttling', $response: { statusCode: 400, body: Readable.from([]) } },
  ],
  [
    'a throttle of AWS with a namespace',
    'transient',
    'aws',
    { status: 400, body: { __type: 'com.amazon#Throttling' } },
  ],
  ["a refused connection in Square's SDK", 'transient', 'square', { ...ofSquare, cause: { code: 'ECONNREFUSED' } }],
  ["an abort in Square's SDK", 'ambiguous', 'square', { ...ofSquare, rawResponse: { status: 499 } }],
  ["a provider's own number", 'ambiguous', 'generic', { response: { code: 404 } }],
  ["Mollie's reused key", 'mismatch', 'mollie', { statusCode: 400 }],
  ["Mollie's running request", 'inProgress', 'mollie', { statusCode: 409 }],
  ["Mollie's replayed failure", 'storedFailure', 'mollie', { statusCode: 500, headers: REPLAYED }],
  ["Stripe's replayed 424", 'storedFailure', 'stripeV1', { statusCode: 424, headers: REPLAYED }],
])('%s is %s', ([, kind, provider, thrown]) => {
  expect(classifyFailure(providers[provider], thrown).kind).toBe(kind)
})

test("a refusal in Mollie's SDK names the invalid field", () => {
  const thrown = { statusCode: 422, title: 'Unprocessable Entity', field: 'amount' }
  expect(classifyFailure(providers.mollie, thrown)).toMatchObject({ kind: 'refused', codes: [thrown.title, 'amount'] })
})

test.for([
  [{ statusCode: 424 }, 'ambiguous'],
  [{ statusCode: 400, code: 'rate_limit' }, 'transient'],
  [{ statusCode: 400, headers: RETRY }, 'ambiguous'],
  [{ statusCode: 402, headers: RETRY }, 'ambiguous'],
  [{ statusCode: 409, headers: RETRY }, 'inProgress'],
  [{ statusCode: 429, headers: RETRY }, 'transient'],
  [{ statusCode: 402, headers: { 'stripe-should-retry': 'false' } }, 'refused'],
  [{ statusCode: 500, headers: { 'stripe-should-retry': 'false' } }, 'ambiguous'],
] as const)("Stripe's error %j is %s", ([raw, kind]) => {
  const thrown = Stripe.errors.StripeError.generate({ type: 'api_error', ...raw })
  for (const profile of [providers.stripeV1, providers.stripeV2])
    expect(classifyFailure(profile, thrown).kind).toBe(kind)
})
