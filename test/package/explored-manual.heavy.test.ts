/** `explore` on each block of the manual that moves money. The code is taken from its page. */
import { once as event } from 'node:events'
import { readFileSync } from 'node:fs'
import express from 'express'
import { expect, test, vi } from 'vitest'
import { withExtracts } from '../../scripts/docs/extracts.ts'
import { fencesOf } from '../../scripts/docs/markdown.ts'
import type { FakeProvider } from '../../tools/testing/index.ts'
import { builtExplore } from '../support/built-explore.ts'
import { ORDER, type Shop } from '../support/scenes/explored-checkout.ts'
import {
  AsyncFunction,
  block,
  core,
  type End,
  EXPLORED,
  type Given,
  kept,
  ofBullmq,
  ofLedger,
  postgres,
  usual,
  withRefund,
} from '../support/scenes/manual-blocks.ts'
import { firstInCi, sized } from '../support/sized.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

/** Express prints the errors of faults, unless it has a handler for them. */
async function send({ app }: Shop, path: string): Promise<Response> {
  const quiet = (_error: unknown, _request: unknown, response: express.Response, _next: unknown) =>
    response.sendStatus(500)
  const server = app.use(quiet).listen(0, '127.0.0.1')
  await event(server, 'listening')
  const headers = { 'content-type': 'application/json', 'idempotency-key': 'tap-7' }
  return await fetch(`http://127.0.0.1:${server.address().port}${path}`, {
    method: 'POST',
    headers,
    body: '{"cents":4200}',
  })
}

/** One payment for each row of `rows`, and such a row unless the card was declined. */
const paidFor = (rows: string) => async (end: End) => {
  const expected = end.faults.includes('decline') ? 0 : 1
  expect([kept(end), (await end.query(`select from ${rows}`)).length]).toEqual([expected, expected])
}

const ORDERS =
  'create table orders (id serial primary key, cents int, charge text, attempt int default 1, declined bool)'

test('service.ts: an order is placed and paid once', async () => {
  const define = block('docs/jobs/steps.md', 'const payment = once.define', 'payment')
  const route = block('examples/snippets/service.ts#route', "app.post('/orders'", 'app, kinds: [payment]')
  await builtExplore({
    ...EXPLORED,
    tables: ORDERS,
    async app(given: Given) {
      const { app: _, ...others } = await define(usual(given))
      return await route({ ...others, express })
    },
    start: (shop: Shop) => send(shop, '/orders'),
    check: async (end: End) => (
      await paidFor('orders where charge is not null')(end), (await end.query('select from orders')).length === 1
    ),
  })
})

test.for(firstInCi(1, ['free', 'taken']))('refunds.md: the card, the ledger and a %s seat agree', async (seat) => {
  const open = block('docs/payments/refunds.md', 'async function book(', 'booking')
  await builtExplore({
    ...EXPLORED,
    tables: `create table seats (id text primary key, charge text); insert into seats values ('taken', null)`,
    app: async (given: Given) => open({ ...(await withRefund(given)), ledger: ofLedger.createLedger(given.pool) }),
    start: ({ booking }: Shop) => booking.add({ order: ORDER.key, seat }),
    possible: { cancel: ({ booking }: Shop) => booking.cancel(ORDER.key) },
    async check(end: End) {
      const seats = await end.query('select charge from seats order by id')
      const sold = seats.filter(({ charge }) => charge !== null).length
      const revenue = await end.app.ledger.balance('revenue', 'EUR')
      expect([kept(end), revenue, seats.length]).toEqual([sold, BigInt(sold * 4200), sold + 1])
    },
  })
})

if (sized(false, false, true)) {
  test('payment.ts: an invoice is charged and booked once', async () => {
    const open = block('examples/snippets/payment.ts#pay', 'function pay(', 'pay')
    await builtExplore({
      ...EXPLORED,
      tables: 'create table invoices (id text, charge text)',
      app: (given: Given) => open(usual(given)),
      start: ({ pay }: Shop) => pay('invoice-7', 4200),
      check: paidFor('invoices'),
    })
  })

  test("own-key.ts: the shop's own key charges once", async () => {
    const { code } = fencesOf(withExtracts('```ts examples/snippets/own-key.ts#effect\n```\n'))[0] ?? {}
    expect(code).toContain('key: `invoice:')
    const charge = new AsyncFunction('op', 'invoice', 'createCharge', `${code}`)
    await builtExplore({
      ...EXPLORED,
      app: usual,
      start: ({ once, post }: Shop) =>
        once.run({ ...ORDER, payload: null }, (op: unknown) =>
          charge(op, { id: 7, cents: 4200 }, (request: object, key: string) => post('/charges', request, key)),
        ),
      check: (end: End) => kept(end) === (end.faults.includes('decline') ? 0 : 1),
    })
  })

  test('charge-in-a-route.md: a route charges while the customer waits', async () => {
    const open = block('docs/payments/charge-in-a-route.md', "app.post('/orders'", '')
    const app = (given: Given) => open(usual(given))
    await builtExplore({
      ...EXPLORED,
      tables: ORDERS,
      app,
      start: (shop: Shop) => send(shop, '/orders'),
      check: paidFor('orders'),
    })
  })

  test('ledger.md: a wallet pays once for a purchase, and is never overdrawn', async () => {
    const open = block('docs/payments/ledger.md', "books.hold('customer:8')", 'buy')
    await builtExplore({
      app: ({ pool }: Given) =>
        open({ once: core.createOnce({ store: postgres(pool) }), ledger: ofLedger.createLedger(pool) }),
      async start({ ledger, buy }: Shop) {
        await ledger.post({ id: 'gift-8', movements: ofLedger.transfer('gifts', 'customer:8', 500n, 'EUR') })
        await buy('first')
      },
      possible: { again: ({ buy }: Shop) => buy('first'), other: ({ buy }: Shop) => buy('second') },
      check: async ({ app }: End) => (await app.ledger.balance('customer:8', 'EUR')) === 100n,
    })
  })

  test('other-tools.md: a charge without a key is made at most once, or listed as unknown', async () => {
    const { code = '' } = fencesOf(readFileSync('docs/events/other-tools.md', 'utf8'))[0] ?? {}
    const wrap = new AsyncFunction('processor', 'once', 'scope', 'key', 'call', `return ${code}`)
    await builtExplore({
      ...EXPLORED,
      app: usual,
      async start({ once, createCharge }: Shop) {
        const process = await wrap(ofBullmq.processor, once, 'charges', () => 'order-7', createCharge)
        return await process({ id: '1', name: 'pay', data: { amount: 4200 }, opts: {} })
      },
      check({ listed, provider }: End) {
        for (const job of listed) if (job.state === 'unknown') job.accept()
        return provider.count() <= 1
      },
    })
  })

  test('charge-in-a-route.md: a job finishes the request of a customer who does not ask again after the charge', async () => {
    const open = block(
      'docs/payments/charge-in-a-route.md',
      'const checkout = once.define',
      'kinds: [checkout]',
      'const worker',
    )
    await builtExplore({
      ...EXPLORED,
      tables: ORDERS,
      app(given: Given) {
        const names = usual(given)
        const checkOut = async (op: Shop) => {
          await op.effect('charge', {
            request: { amount: 4200 },
            call: names.createCharge,
            delivery: 'keyed',
            provider: 'stripeV1',
          })
          return await op.transaction(
            'order',
            async ({ tx }: Shop) => (await tx.query('insert into orders default values')).rowCount,
          )
        }
        return open({ ...names, checkOut })
      },
      start: (shop: Shop, provider: FakeProvider) => (provider.count() > 0 ? null : send(shop, '/checkout')),
      check: async (end: End) => kept(end) === (await end.query('select from orders')).length,
    })
  })

  test('waits.md: a payment ends with a shipment or a refund', async () => {
    const define = block('docs/jobs/waits.md', 'const checkout', 'checkout, onPaid')
    const ship = async ({ tx }: Shop) => (await tx.query('insert into orders default values')).rowCount
    const recall = ({ tx }: Shop) => tx.query('delete from orders')
    await builtExplore({
      ...EXPLORED,
      tables: ORDERS,
      app: async (given: Given) => define({ ...(await withRefund(given)), DAY: 86_400_000, ship, recall }),
      start: ({ checkout }: Shop) => checkout.add(ORDER.key),
      possible: { cancel: ({ checkout }: Shop) => checkout.cancel(ORDER.key) },
      expected: {
        async paid({ createCharge, onPaid }: Shop) {
          const { id } = await createCharge({ amount: 4200 }, { idempotencyKey: 'customer' })
          await onPaid(ORDER.key, id)
        },
      },
      check: async (end: End) => kept(end) === (await end.query('select from orders')).length,
    })
  })
}
