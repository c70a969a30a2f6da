/** The moves to `add` and `whenUnused` in CHANGELOG.md, with the page's code beside a process of the last release, and on jobs that 0.4.0 and 0.6.0 have stored. */
import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { fencesOf } from '../../scripts/docs/markdown.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { type CallFacts, createOnce, type LiveKind, type LiveOp, rejected } from '../../src/index.ts'
import { codeOf, PREVIOUS } from '../support/released-code.ts'
import { advance } from '../support/tables.ts'
import { transpile } from '../support/transpile.ts'
import { databaseForOlderReleases } from '../support/upgraded-database.ts'
import { drained } from './shop.ts'

const today = { createOnce, postgres, rejected }
const released = await codeOf<typeof today>(PREVIOUS)
const former = await codeOf<typeof today>('fb2a5c3')
const ancient = await codeOf<typeof today>('8f26f7a')

const [, SECTION = ''] = readFileSync('CHANGELOG.md', 'utf8').split('### Move a checkout to whenUnused')
const PAGE = fencesOf(SECTION)[0]?.code ?? ''
const HOLD_MS = 900_000
const FATES = ['sold', 'paid twice', 'late', 'cancelled, then paid', 'paid, then cancelled', 'never begun'] as const

type Order = { id: string; cents: number }
type Checkout = LiveKind<unknown, Order, unknown>
type Pay = (order: string, id: string) => Promise<unknown>

interface Program {
  readonly order: (order: Order) => Promise<unknown>
  readonly pay: Pay
  readonly cancel: (order: string) => Promise<unknown>
  readonly work: () => Promise<void>
}

async function openShop({ page = PAGE, refundsInJob = false } = {}) {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query('create table seats (owner text, state text)')
  const write =
    (sql: string) =>
    async (tx: unknown, { id }: Order) =>
      void (await (tx as pg.PoolClient).query(sql, [id]))
  const seats = {
    reserve: write(`insert into seats values ($1, 'held')`),
    release: write('delete from seats where owner = $1'),
    sell: write(`update seats set state = 'sold' where owner = $1`),
  }
  const refunds: string[] = []
  const createPayment = (order: Order, code = today) =>
    callWith(code === ancient ? undefined : 'in', () => ({ id: order.id }))
  const refundNow = (op: LiveOp<unknown>, id: string) =>
    op.effect(
      'refund',
      callWith('refund', () => void refunds.push(id)),
    )

  /** The checkout in the README of 0.4.0. */
  function unchanged(code: typeof today) {
    const once = code.createOnce<unknown>({ store: code.postgres(pool), quiet: true, purge: false })
    onTestFinished(() => once.close())
    const refund = once.define('refund', { retentionMs: 365 * 86_400_000, handler: refundNow })
    const startRefund = (id: string) => refund.start({ scope: 'refunds', key: id, payload: id })
    async function handlerOfVersion1(op: LiveOp<unknown>, order: Order) {
      await op.transaction('reserve', ({ tx }) => seats.reserve(tx, order))
      op.onRejected('release', () => op.transaction('release', ({ tx }) => seats.release(tx, order)))
      if (!refundsInJob) {
        const { id } = await op.effect('open', { ...createPayment(order, code), mayStay: true })
        op.onRejected('refund', () => op.transaction('refund', () => startRefund(id)))
      }
      const paid = await op.waitFor<{ id: string }>('paid', { timeoutMs: HOLD_MS })
      if (paid.timedOut) return code.rejected('UNPAID')
      if (refundsInJob) op.onRejected('refund', () => refundNow(op, paid.value.id))
      return await op.transaction('sell', ({ tx }) => seats.sell(tx, order))
    }
    return { once, refund, startRefund, handlerOfVersion1 }
  }

  function oldProgram(code: typeof today, ifNotFound?: Pay): Program {
    const { once, refund, startRefund, handlerOfVersion1 } = unchanged(code)
    const checkout = once.define('checkout', { handler: handlerOfVersion1 })
    return {
      order: (order) => checkout.start({ scope: 'orders', key: order.id, payload: order }),
      async pay(key, id) {
        const answer = await checkout.signal({ scope: 'orders', key }, 'paid', { id })
        if (['timedOut', 'ended', 'other'].includes(answer)) await startRefund(id)
        if (answer === 'notFound' && ifNotFound) await ifNotFound(key, id)
        else if (['notFound', 'disputed', 'succeeded'].includes(answer)) throw new Error(answer)
      },
      cancel: (key) => checkout.cancel({ scope: 'orders', key }),
      work: () => drained(once.worker({ kinds: [checkout, refund] })),
    }
  }

  const given = { ...unchanged(today), rejected, seats, createPayment, refundNow }
  const { once, refund, startRefund } = given
  const { checkout, unused, onPaidWebhook } = evaluate(page, given)
  const moved: Program = {
    order: (order) => checkout.add(order),
    pay: onPaidWebhook,
    cancel: (key) => checkout.cancel({ scope: 'orders', key }),
    work: () => drained(once.worker({ kinds: [checkout, unused, refund] })),
  }

  const due = { seats: [] as string[], refunds: [] as string[] }
  let count = 0

  /** One order of each fate for each sender. In the end every sender repeats every webhook. */
  async function trade(starter: Program, ender: Program, senders: readonly Program[]) {
    const orders = senders.flatMap((sender) => FATES.map((fate) => ({ sender, fate, id: `${fate} ${++count}` })))
    for (const { id, fate } of orders) if (fate !== 'never begun') await starter.order({ id, cents: 900 })
    await starter.work()
    for (const { sender, fate, id } of orders) {
      const isSold = fate === 'sold' || fate === 'paid twice'
      if (fate === 'never begun') await starter.order({ id, cents: 900 })
      if (fate === 'cancelled, then paid') await sender.cancel(id)
      if (fate !== 'late') await sender.pay(id, id)
      if (fate === 'paid, then cancelled' || fate === 'never begun') await sender.cancel(id)
      if (fate === 'paid twice') due.refunds.push(`second of ${id}`)
      if (isSold) due.seats.push(`${id}: sold`)
      else due.refunds.push(id)
    }
    await advance(pool, HOLD_MS + 1)
    await ender.work()
    for (const { pay } of senders) {
      for (const { id, fate } of orders) {
        await pay(id, id)
        if (fate === 'paid twice') await pay(id, `second of ${id}`)
      }
    }
  }

  /** Treats listed payments as the page advises. */
  async function audit() {
    await moved.work()
    const entries = await once.admin.unaccounted()
    const listed: string[] = []
    for (const key of due.refunds) {
      const job = await once.admin.show({ scope: 'orders', key })
      if (entries.some(({ id }) => id === job?.id)) listed.push(key)
    }
    for (const id of listed) await startRefund(id)
    await moved.work()
    const { rows } = await pool.query<{ seat: string }>(`select owner || ': ' || state as seat from seats`)
    expect(rows.map(({ seat }) => seat).sort()).toEqual(due.seats.toSorted())
    expect(new Set(refunds)).toEqual(new Set(due.refunds))
    return { listed: entries.length, doubled: refunds.length - due.refunds.length }
  }

  const programs = { ancient: oldProgram(ancient), former: oldProgram(former), old: oldProgram(released), moved }
  return { ...programs, oldProgram, trade, audit }
}

/** 0.4.0 refuses a direction. */
function callWith<Result>(direction: 'in' | 'refund' | undefined, call: () => Result) {
  const facts = { amount: 900, currency: 'EUR', ...(direction && { direction }) } as CallFacts
  return { request: null, delivery: 'keyed', facts, call } as const
}

function evaluate(page: string, given: object): { checkout: Checkout; unused: Checkout; onPaidWebhook: Pay } {
  const code = transpile(page.replace(/^import .*|^export /gm, ''))
  return compileFunction(
    `${code}\nreturn { checkout, unused, onPaidWebhook }`,
    Object.keys(given),
  )(...Object.values(given))
}

test.for([
  // The old checkout lists each payment that a cancelled job has not read.
  ['the old code begins and ends the jobs', 'old', 'old', 4],
  ['the new code ends the jobs of the old code', 'old', 'moved', 0],
  ['the new code ends the jobs of 0.6.0', 'former', 'moved', 0],
  ['the new code ends the jobs of 0.4.0', 'ancient', 'moved', 0],
  ['the new code begins and ends the jobs', 'moved', 'moved', 0],
] as const)('with both webhooks, each payment is sold or refunded once if %s', async ([, starter, ender, listed]) => {
  const shop = await openShop()
  await shop.trade(shop[starter], shop[ender], [shop.old, shop.moved])
  expect(await shop.audit()).toEqual({ listed, doubled: 0 })
})

test('after a rollback, the old webhook and one new worker end the new jobs', async () => {
  const { old, moved, trade, audit } = await openShop()
  await trade(moved, { ...old, work: () => old.work().then(moved.work) }, [old])
  expect(await audit()).toEqual({ listed: 0, doubled: 0 })
})

test('a new kind that calls the provider itself refunds twice, as the page warns', async () => {
  const page = PAGE.replace(`op.transaction('start', () => startRefund(id))`, 'refundNow(op, id)')
  const { old, moved, trade, audit } = await openShop({ page })
  await trade(old, old, [moved])
  expect((await audit()).doubled).toBeGreaterThan(0)
})

test('a checkout that refunds inside op.onRejected refunds once if the new one has another name', async () => {
  const page = PAGE.replace(`'checkout'`, `'checkout.new'`)
  const { old, moved, oldProgram, trade, audit } = await openShop({ page, refundsInJob: true })
  const kept = oldProgram(today, moved.pay)
  await trade(old, kept, [kept])
  await trade(moved, moved, [{ ...moved, pay: kept.pay }])
  expect(await audit()).toEqual({ listed: 1, doubled: 0 })
})

test.for([
  ['exists', `exactScope: 'orders',`],
  ['exists', `exactScope: () => ['orders'],`],
  ['started', 'exactScope: undefined,'],
] as const)('add answers %s for finished and unfinished jobs of 0.4.0 with %s', async ([answer, option]) => {
  const page = PAGE.replace(`exactScope: 'orders',`, option).replace('whenUnused: { paid: unused },', '')
  const { ancient: old, moved } = await openShop({ page })
  const orders = ['sold', 'waiting'].map((id) => ({ id, cents: 900 }))
  for (const order of orders) await old.order(order)
  await old.pay('sold', 'sold')
  await old.work()
  expect(await Promise.all(orders.map(moved.order))).toEqual([answer, answer])
})
