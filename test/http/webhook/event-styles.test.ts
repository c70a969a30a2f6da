/** Stripe's thin events and snapshots at a route that expects one style, or both. */
import { expect, test } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { type StripeOptions, stripe, svix, type WebhookProvider } from '../../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'

const SNAPSHOT = 'payment_intent.succeeded'
const THIN = `v1.${SNAPSHOT}`
const secrets = `whsec_${btoa('the secret of this test')}`
const stripeWith = (options: Partial<StripeOptions> = {}) => stripe({ secrets, ...options })

function routeFor(types: readonly string[] | 'all', from: WebhookProvider = stripeWith(), store = memory()) {
  const warnings: string[] = []
  const ran: string[] = []
  const once = createOnce({ store, onEvent: ({ code }) => warnings.push(code) })
  const run = ({ id }: { id: string }) => void ran.push(id)
  const handlers = types === 'all' ? run : Object.fromEntries(types.map((type) => [type, run]))
  const route = webhook(once, { from, writes: 'none' }, handlers)
  const send = async (type: string) =>
    (await route(new Request('http://127.0.0.1/', from.sign({ id: type, type, livemode: false })))).status
  return { send, ran, warnings, store }
}

test.for([
  [THIN, SNAPSHOT],
  [SNAPSHOT, THIN],
] as const)(
  '%s is refused while only %s has a handler, and runs after the deploy of its own',
  async ([sent, handled]) => {
    const { send, ran, warnings, store } = routeFor([handled])
    expect([await send(sent), ran, warnings]).toEqual([500, [], ['webhook-other-style']])
    const mended = routeFor([sent], stripeWith(), store)
    expect([await mended.send(sent), mended.ran, mended.warnings]).toEqual([200, [sent], []])
  },
)

test.for(['charge.updated', 'v1.charge.updated', `v2.${SNAPSHOT}`])(
  'the unrelated %s is acknowledged',
  async (type) => {
    const { send, warnings } = routeFor([SNAPSHOT])
    expect([await send(type), warnings]).toEqual([200, []])
  },
)

test.for([
  ["with whenOtherStyle: 'ignore'", stripeWith({ whenOtherStyle: 'ignore' })],
  ['in the other mode', stripeWith({ live: true })],
  ['from another provider', svix({ secrets })],
] as const)('the other style is acknowledged %s', async ([, from]) => {
  const { send, ran, warnings } = routeFor([SNAPSHOT], from)
  expect([await send(THIN), ran, warnings]).toEqual([200, [], []])
})

test('a wrong whenOtherStyle is refused', () => {
  expect(() => stripeWith({ whenOtherStyle: 'skip' as never })).toThrow(/whenOtherStyle/)
})

test('handlers for both styles of one type are refused at the start, unless id is a function', () => {
  for (const options of [{}, { id: 'body-hash' }, { whenOtherStyle: 'ignore' }] as const) {
    expect(() => routeFor([SNAPSHOT, THIN], stripeWith(options))).toThrow('Keep one style')
  }
  expect(routeFor([SNAPSHOT, THIN], stripeWith({ id: () => 'shared' })).warnings).toEqual([])
  expect(routeFor([SNAPSHOT, 'v1.refund.failed']).warnings).toEqual([])
})

test.for([
  ['refuse', ['webhook-both-styles']],
  ['ignore', []],
] as const)('one function that gets both styles, with %s, has the warnings %j', async ([whenOtherStyle, expected]) => {
  const { send, warnings } = routeFor('all', stripeWith({ whenOtherStyle }))
  expect([await send(SNAPSHOT), warnings]).toEqual([200, []])
  expect([await send(THIN), warnings]).toEqual([200, expected])
})
