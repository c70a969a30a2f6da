/** The manual's recipes for webhooks, taken from their pages, and the checkout's calls to its stand-in. */
import { once as emitted } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import type pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { type Fault, StandIn } from '../../examples/starters/checkout/stand-in.ts'
import { fencesOf } from '../../scripts/docs/markdown.ts'
import type { ExploredEnd } from '../../tools/testing/index.ts'
import { builtExplore, builtTesting } from '../support/built-explore.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import { transpile } from '../support/transpile.ts'

const [{ createOnce }, { postgres }, { webhook }, webhooks] = await Promise.all(
  ['', '/postgres', '/fetch', '/webhooks'].map((entry) => import(`effectively-once${entry}`)),
)
const { paymentsAt, standInClient } = await import(resolve('examples/starters/checkout/payments.ts'))
const Compiled = (() => {}).constructor as FunctionConstructor

/** Runs the last block of a page that declares `name`, and returns its value. */
function declared(page: string, name: string, uses: object): Shop {
  const fences = fencesOf(readFileSync(page, 'utf8'))
  const { code = '' } = fences.findLast((one) => one.code.startsWith(`const ${name} =`)) ?? {}
  const all = { ...webhooks, ...uses }
  const body = `${transpile(code)}\nreturn ${name}`
  return new Compiled(...Object.keys(all), body)(...Object.values(all))
}

const fetched = (fetchPayment: () => unknown) => declared('docs/reference/extend.md', 'payments', { fetchPayment })
const idPost = () => new Request('http://127.0.0.1/', { method: 'POST', body: new URLSearchParams({ id: 'tr_1' }) })
const paid = (_embedded?: object) => ({ id: 'tr_1', status: 'paid', _embedded })
const REVERSED = { id: 'chb_1', reversedAt: '2026-05-01T10:00:00+00:00' }

async function startStripe() {
  const standIn = await StandIn.start()
  onTestFinished(() => standIn.stop())
  return { standIn, client: standInClient(standIn.url), once: createOnce({ store: builtTesting.memory() }) }
}

test('posts with only an id run each change once, although a year lies between them', async () => {
  const once = createOnce({ store: builtTesting.memory() })
  const ran: string[] = []
  let answer = (): unknown => Promise.reject(new Error('the provider is down'))
  const route = webhook(once, { from: fetched(() => answer()), writes: 'none' }, ({ id }: Shop) => void ran.push(id))
  expect((await route(idPost())).status).toBe(500)

  const failed = { id: 're_1', status: 'failed' }
  for (const [payment, expected] of [
    [undefined, []],
    [paid(), ['tr_1:payment.paid']],
    [paid({ refunds: [{ id: 're_1', status: 'processing' }] }), ['re_1:refund.processing']],
    [paid({ refunds: [failed] }), ['re_1:refund.failed']],
    [paid({ refunds: [failed, { ...failed, id: 're_2' }] }), ['re_2:refund.failed']],
    [paid({ chargebacks: [{ id: 'chb_1', reversedAt: null }] }), ['chb_1:chargeback.received']],
    [paid({ chargebacks: [REVERSED, { id: 'chb_2' }] }), ['chb_2:chargeback.received', 'chb_1:chargeback.reversed']],
  ]) {
    answer = () => payment
    const statuses = [(await route(idPost())).status, (await route(idPost())).status]
    expect([statuses, ran.splice(0)]).toEqual([[200, 200], expected])
    await builtTesting.ageKeys(once, 365 * 86_400_000)
    await once.admin.purge()
  }
})

test('explored: a post with only an id books a payment, its chargeback and the reversal once', async () => {
  await builtExplore({
    faultsMax: 1,
    tables: 'create table booked (event text)',
    app({ pool }: { pool: pg.Pool }) {
      const once = createOnce({ store: postgres(pool) })
      const book = async ({ id }: Shop, { tx }: Shop) => void (await tx.query('insert into booked values ($1)', [id]))
      return { once, route: webhook(once, { from: fetched(() => paid({ chargebacks: [REVERSED] })) }, book) }
    },
    start: ({ route }: Shop) => route(idPost()),
    check: async ({ query }: ExploredEnd<Shop, unknown>) => (await query('select from booked')).length === 3,
  })
})

test('explored: a merchant gets its webhook under one id, after a redirect and a 402', async () => {
  await builtExplore({
    faultsMax: 1,
    async provider() {
      const failures = [301, 402]
      const ids = new Set<unknown>()
      const server = createServer(({ method, headers }, response) => {
        if (method === 'POST' && failures.length === 0) ids.add(headers['webhook-id'])
        response.writeHead(failures.shift() ?? 200, { location: '/moved' }).end()
      })
      await emitted(server.listen(0, '127.0.0.1'), 'listening')
      return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, ids, stop: () => server.close() }
    },
    app({ pool, provider: { url } }: Shop) {
      const once = createOnce({ store: postgres(pool) })
      const endpointOf = () => ({ url, secret: `whsec_${btoa('the secret of this test')}` })
      const notice = declared('docs/requests/webhooks.md', 'notice', { once, endpointOf })
      return { once, notice, kinds: [notice] }
    },
    start: ({ notice }: Shop) => notice.add({ merchant: 'acme', id: 'sold-7', type: 'order.sold' }),
    check: ({ provider }: Shop) => provider.ids.size === 1,
  })
})

test.for(['thin', 'snapshot'])(
  'both styles of an event run once if the %s comes first, after a failed fetch',
  async (first) => {
    const { standIn, client, once } = await startStripe()
    const from = declared('docs/requests/webhooks.md', 'from', {
      client,
      snapshotSecret: 'whsec_a',
      thinSecret: 'whsec_b',
    })
    let runs = 0
    const route = webhook(once, { from, writes: 'none' }, () => void runs++)
    await client.paymentIntents.create({ amount: 4200, currency: 'eur' })
    const sender = (secrets: string, event: unknown) => async () =>
      (await route(new Request('http://127.0.0.1/', webhooks.stripe({ secrets }).sign(event)))).status
    const [snapshot, thin] = [sender('whsec_a', standIn.events[0]), sender('whsec_b', standIn.thinEvents[0])]
    const faults: Fault[] = ['throttled']
    standIn.faultOf = () => faults.shift()
    expect([await thin(), runs]).toEqual([500, 0])
    for (const send of first === 'thin' ? [thin, snapshot] : [snapshot, thin])
      expect([await send(), runs]).toEqual([200, 1])
  },
)

test.for<Fault>(['500 before the work', '500 after the work'])(
  'after a %s the shop opens a payment without a search, and it takes a card but no direct debit',
  async (fault) => {
    const { standIn, client, once } = await startStripe()
    const calls: string[] = []
    standIn.faultOf = (call) => (calls.push(call) === 1 ? fault : undefined)
    const open = (op: Shop) => op.effect('open', paymentsAt(client).open('order-1', 4200))
    const { value } = await once.run({ scope: 'orders', key: 'order-1', payload: null }, open)
    expect(calls).toEqual(Array(3).fill('POST /v1/payment_intents'))
    const pay = (payment_method: string) => client.paymentIntents.confirm(value.id, { payment_method })
    await expect(pay('pm_direct_debit')).rejects.toMatchObject({ statusCode: 400 })
    expect(await pay('pm_card_visa')).toMatchObject({ status: 'succeeded' })
  },
)
