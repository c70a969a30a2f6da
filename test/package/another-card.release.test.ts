/** The manual's way to pay a declined order with another card. The code is taken from its page. */
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import type express from 'express'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { builtExplore, builtTesting } from '../support/built-explore.ts'
import { migratedDatabase } from '../support/database.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import { block, type End, EXPLORED, type Given, kept, usual } from '../support/scenes/manual-blocks.ts'

const PAGE = 'docs/jobs/steps.md'
const TABLE = 'create table orders (id text primary key, cents int default 4200, charge text)'
const COLUMNS = 'alter table orders add attempt int not null default 1, add declined boolean not null default false'

const define = block(PAGE, 'const payment = once.define', 'payment')
const route = block(PAGE, "app.post('/orders/:id/pay'", '')

async function shop(given: Given): Promise<Shop> {
  const opened = await route(await define(usual(given)))
  // Express prints the errors of faults, unless it has a handler for them.
  opened.app.use((_error: unknown, _request: unknown, res: express.Response, _next: unknown) => res.sendStatus(500))
  return opened
}

/** The job as the manual of 0.5.0 had it, with the direction that it needs now. */
function earlierShop(given: Given): Shop {
  const { once, createCharge } = usual(given)
  const payment = once.define('order.pay', {
    key: ({ orderId }: Shop) => orderId,
    async handler(op: Shop, { orderId, cents }: Shop) {
      const charge = await op.effect('charge', {
        request: { reference: `order-${orderId}`, amount: cents },
        facts: { amount: cents, currency: 'EUR', direction: 'in' },
        call: createCharge,
        delivery: 'keyed',
        provider: 'stripeV1',
      })
      await op.transaction('book', async ({ tx }: Shop) => {
        await tx.query('update orders set charge = $1 where id = $2', [charge.id, orderId])
      })
    },
  })
  return { once, payment }
}

/** Each click has a key and a card token of its own. */
async function click({ app }: Shop, order: string, key: string = randomUUID()): Promise<Response> {
  const server = app.listen(0, '127.0.0.1')
  await event(server, 'listening')
  const headers = { 'content-type': 'application/json', 'idempotency-key': key, connection: 'close' }
  const init = { method: 'POST', headers, body: JSON.stringify({ card: `tok_${key}` }) }
  return await fetch(`http://127.0.0.1:${server.address().port}/orders/${order}/pay`, init).finally(() =>
    server.close(),
  )
}

const addFirst = ({ payment }: Shop, orderId = 'a') => payment.add({ orderId, cents: 4200 })

test('after any fault, a declined order is paid at most once, and can be paid until it is', {
  timeout: 1_200_000,
}, async () => {
  let paidEnds = 0
  await builtExplore({
    ...EXPLORED,
    tables: `${TABLE}; ${COLUMNS}; insert into orders (id) values ('a')`,
    async provider() {
      const provider = await builtTesting.fakeProvider()
      provider.fault({ kind: 'declined' })
      return provider
    },
    app: shop,
    start: (opened: Shop) => addFirst(opened),
    expected: { click: (opened: Shop) => click(opened, 'a', 'first') },
    possible: { again: (opened: Shop) => click(opened, 'a', 'second') },
    async check(end: End) {
      const [{ charge, declined } = {}] = await end.query('select charge, declined from orders')
      expect([kept(end), declined]).toEqual(charge === null ? [0, true] : [1, false])
      paidEnds += kept(end)
    },
  })
  expect(paidEnds).toBeGreaterThan(0)
})

test('a deploy of the recipe at any moment charges a running order once', { timeout: 1_200_000 }, async () => {
  await builtExplore({
    ...EXPLORED,
    faultsMax: 1,
    tables: `${TABLE}; ${COLUMNS}; insert into orders (id) values ('a')`,
    app: earlierShop,
    next: shop,
    start: (opened: Shop) => addFirst(opened),
    check: (end: End) => kept(end) === (end.faults.includes('decline') ? 0 : 1),
  })
})

test('after the upgrade no paid order is charged again, and concurrent clicks pay a declined one once', async () => {
  const [database, provider] = await Promise.all([migratedDatabase(), builtTesting.fakeProvider()])
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    await Promise.all([pool.end(), provider.stop()])
    await database.drop()
  })
  await pool.query(`${TABLE}; insert into orders (id) values ('paid'), ('declined')`)
  const earlier = earlierShop({ pool, provider })
  await addFirst(earlier, 'paid')
  await (await earlier.once.work()).drain()
  await earlier.once.close()

  await pool.query(COLUMNS)
  const now = await shop({ pool, provider })
  const worker = await now.once.work()
  onTestFinished(() => now.once.close())
  const clicks = async (order: string) => {
    const answers = await Promise.all([1, 2, 3].map(() => click(now, order)))
    await worker.drain()
    return answers.map(({ status }) => status).sort((a, b) => a - b)
  }
  await addFirst(now, 'paid')
  expect([await clicks('paid'), provider.count()]).toEqual([[409, 409, 409], 1])

  provider.fault({ kind: 'declined' })
  await addFirst(now, 'declined')
  await worker.drain()
  const sameJob = now.payment.add({ orderId: 'declined', cents: 4200, card: 'other' })
  await expect(sameJob).rejects.toThrow('Pay again with another card')
  expect([await clicks('declined'), provider.count()]).toEqual([[202, 409, 409], 2])
  expect([await clicks('declined'), provider.count()]).toEqual([[409, 409, 409], 2])
})
