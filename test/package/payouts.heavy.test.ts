/** The recipe of the guide on payouts, taken from its page, with a provider that would return more than was paid. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { Order } from '../support/books/order.ts'
import { ACT } from '../support/books/world.ts'
import { migratedDatabase } from '../support/database.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import { block, core, postgres } from '../support/scenes/manual-blocks.ts'
import { SEED } from '../support/seeded-random.ts'
import { sized } from '../support/sized.ts'
import { advance } from '../support/tables.ts'

const PAGE = 'docs/payments/payouts.md'
const PRICE = 10_000
const SHARE = 9_000
const ROUNDS = [0, 1, 2]

interface Line {
  readonly id: string
  readonly amount: number
  readonly of: string
}

type Fault = 'no funds' | 'lost answer' | undefined

/** The id of a return is its order, a label and its amount. Each order has a seller of its own name. */
async function marketplace(faultOf: (path: string, order: string) => Fault) {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  await pool.query('create table sales (id text primary key, charge text, transfer text)')
  await pool.query('create table rests (payment text primary key, cents int not null)')
  const once: Shop = core.createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await once.close()
    await pool.end()
    await database.drop()
  })

  const record = new Map<string, Line>()
  const post = (path: string, request: Omit<Line, 'id'>, key: string) => {
    const known = record.get(key)
    if (known !== undefined) return known
    const fault = faultOf(path, request.of.split('/').at(-1) as string)
    if (fault === 'no funds') return Response.json({}, { status: 402 })
    record.set(key, { id: `${path}/${request.of}`, ...request })
    if (fault === 'lost answer') throw Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })
    return record.get(key)
  }
  const restOf = (payment: string) =>
    [...record.values()].reduce(
      (sum, { id, of, amount }) => sum + (id === payment ? amount : of === payment ? -amount : 0),
      0,
    )
  const hasReturnByHand = (payment: string) =>
    [...record.values()].some(({ id, of, amount }) => id === 'by hand' && of === payment && amount > 0)
  const returnOf = async (id: string) => {
    const [order, , cents] = id.split(' ')
    const [sold] = (await pool.query('select charge, transfer from sales where id = $1', [order])).rows
    if (sold === undefined) throw new Error('the sale is not booked yet')
    return { ...sold, cents: Number(cents) }
  }
  const selling = await block(PAGE, 'const sale =', 'sale, giveBack')({ once, post, restOf, hasReturnByHand, returnOf })
  const { sale, partRefund, startReturn } = await block(PAGE, 'const startReturn =', 'partRefund, startReturn')(selling)

  const open = (...states: string[]): Promise<{ id: string; kind: string; key: string; reason: string }[]> =>
    once.admin.unfinished({ states, limit: 1_000 })
  return {
    once,
    sale,
    partRefund,
    startReturn,
    open,
    sell: (order: string) => sale.add({ id: order, seller: order, cents: PRICE }),
    restsOf: (order: string) => [restOf(`/charges/${order}`), restOf(`/transfers/${order}`)],
    refundByHand: (order: string, amount: number) =>
      record.set(`by hand ${record.size}`, { id: 'by hand', amount, of: `/charges/${order}` }),
    failRefundsByHand() {
      for (const [key, { id }] of record) if (id === 'by hand') record.delete(key)
    },
    async work() {
      // The second turn makes the retries. Moving the clock under a worker could deadlock.
      for (const ms of [600_000, 0]) {
        const worker = await once.work()
        await worker.drain()
        await worker.stop()
        await advance(pool, ms)
      }
    },
    async redrive() {
      for (const { id } of await open('parked')) await once.admin.redrive({ id }, ACT)
    },
  }
}

test('a parked return that is redriven after the cancel of its sale reverses no more than was transferred', async () => {
  let hasFunds = false
  const market = await marketplace((path) => (path === '/reversals' && !hasFunds ? 'no funds' : undefined))
  await market.sell('a')
  await market.work()
  await market.startReturn('a first 3000')
  await market.work()
  expect(market.restsOf('a')).toEqual([7_000, SHARE])

  hasFunds = true
  await market.sale.cancel('a')
  await market.work()
  expect(market.restsOf('a')).toEqual([0, 2_700])
  await market.redrive()
  await market.work()
  expect([market.restsOf('a'), await market.open('parked')]).toEqual([[0, 0], []])
})

test.for([3_000, PRICE])(
  'if an operator cancels a parked return of %i, the cancelled sale lists the charge',
  async (cents) => {
    let hasFunds = false
    const market = await marketplace((path) => (path === '/refunds' && !hasFunds ? 'no funds' : undefined))
    await market.sell('a')
    await market.work()
    await market.startReturn(`a first ${cents}`)
    await market.work()

    hasFunds = true
    await market.partRefund.cancel(`a first ${cents}`)
    await market.sale.cancel('a')
    await market.work()
    expect(market.restsOf('a')).toEqual([cents, 0])
    expect(await market.once.admin.unaccounted()).toContainEqual(expect.objectContaining({ kind: 'charge.refund' }))
  },
)

test("after a refund in the provider's dashboard, a cancel reverses the transfer and parks its refund", async () => {
  const market = await marketplace(() => undefined)
  await market.sell('a')
  await market.work()
  await market.startReturn('a first 3000')
  await market.work()
  market.refundByHand('a', 500)
  await market.sale.cancel('a')
  await market.work()
  expect(market.restsOf('a')).toEqual([6_500, 0])
  expect(await market.open('parked')).toMatchObject([
    { kind: 'charge.refund', reason: expect.stringContaining('returned_by_hand') },
  ])
})

test('a return that is paid by hand before its job has reserved anything is not paid again', async () => {
  let hasFunds = false
  const market = await marketplace((path) => (path === '/transfers' && !hasFunds ? 'no funds' : undefined))
  await market.sell('a')
  await market.work()
  await market.startReturn('a first 3000')
  await market.work()

  hasFunds = true
  market.refundByHand('a', 3_000)
  await market.redrive()
  await market.work()
  expect(market.restsOf('a')).toEqual([7_000, 6_300])
  expect(await market.open('parked')).toMatchObject([{ kind: 'return.refund' }])
})

test('a return by hand that is also booked does not end a later return unpaid', async () => {
  const market = await marketplace(() => undefined)
  await market.sell('a')
  await market.work()
  market.refundByHand('a', 5_000)
  await market.startReturn('a first 5000')
  await market.work()
  await market.partRefund.cancel('a first 5000')
  await market.startReturn('a second 5000')
  await market.work()
  expect(market.restsOf('a')).toEqual([5_000, 0])
  expect(await market.open('parked')).toMatchObject([{ kind: 'return.refund', key: 'a second 5000' }])
})

test('after a refund by hand has failed, a redrive pays the return that it had stopped', async () => {
  const market = await marketplace(() => undefined)
  await market.sell('a')
  await market.work()
  market.refundByHand('a', PRICE)
  await market.startReturn('a first 3000')
  await market.work()
  market.failRefundsByHand()
  await market.redrive()
  await market.work()
  expect([market.restsOf('a'), await market.open('parked')]).toEqual([[7_000, 6_300], []])
})

test('a refund by hand during the call of a job parks that job, and its cancel lists the second refund', async () => {
  const market = await marketplace((path) => void (path === '/refunds' && market.refundByHand('a', 3_000)))
  await market.sell('a')
  await market.work()
  await market.startReturn('a first 3000')
  await market.work()
  expect(await market.open('parked')).toMatchObject([
    { kind: 'return.refund', reason: expect.stringContaining('returned_by_hand') },
  ])

  await market.partRefund.cancel('a first 3000')
  await market.work()
  expect([market.restsOf('a'), await market.open('parked')]).toEqual([[4_000, 6_300], []])
  expect(await market.once.admin.unaccounted()).toMatchObject([{ effect: 'refund', applied: true }])
})

/** Sells order `a`, and makes these returns or its cancel while the provider refuses refunds. Then it has funds again. */
async function withParkedRefunds(...acts: string[]) {
  let hasFunds = false
  const market = await marketplace((path) => (path === '/refunds' && !hasFunds ? 'no funds' : undefined))
  await market.sell('a')
  await market.work()
  for (const act of acts) {
    await (act === 'cancel' ? market.sale.cancel('a') : market.startReturn(act))
    await market.work()
  }
  expect(await market.open('parked')).toHaveLength(acts.length)
  hasFunds = true
  return market
}

test('a return whose refund is settled by hand still reverses the share of the seller', async () => {
  const market = await withParkedRefunds('a first 3000')
  market.refundByHand('a', 3_000)
  await market.partRefund.cancel('a first 3000')
  await market.work()
  expect([market.restsOf('a'), await market.open('parked')]).toEqual([[7_000, 6_300], []])
})

test.for([
  { acts: ['a first 3000'], byHand: 3_000 },
  { acts: ['cancel'], byHand: 2_000 },
  { acts: ['a first 500', 'a second 1000'], byHand: 500 },
  { acts: ['a first 500', 'cancel'], byHand: 500 },
])('after a refund by hand, no parked refund of $acts is sent, and each reason says so', async ({ acts, byHand }) => {
  const market = await withParkedRefunds(...acts)
  market.refundByHand('a', byHand)
  await market.redrive()
  await market.work()
  expect(market.restsOf('a')[0]).toBe(PRICE - byHand)
  expect((await market.open('parked')).map(({ reason }) => reason)).toEqual(
    acts.map(() => expect.stringContaining('returned_by_hand')),
  )
})

test('a return during a parked transfer is made after the redrive', async () => {
  let hasFunds = false
  const market = await marketplace((path) => (path === '/transfers' && !hasFunds ? 'no funds' : undefined))
  await market.sell('a')
  await market.work()
  await market.startReturn('a first 3000')
  await market.work()

  hasFunds = true
  await market.redrive()
  await market.work()
  expect([market.restsOf('a'), await market.open('parked')]).toEqual([[7_000, 6_300], []])
})

test(`returns, cancels and redrives in any order return exactly what is owed (SEED=${SEED})`, async () => {
  const orders = Array.from({ length: sized(24, 10, 100) }, (_, at) => new Order(SEED, `order-${at}`, 'saga'))
  let isCalm = true
  const market = await marketplace((path, ref) => {
    const order = orders.find((one) => one.ref === ref) as Order
    return isCalm
      ? undefined
      : order.pick(`${path} ${order.count(path)}`, ['no funds', 'lost answer', undefined] as const)
  })
  const returnedIn = (order: Order, round: number) => order.pick(`returns in ${round}`, [[], [2_000], [1_000, 4_000]])
  const cancelRound = (order: Order) => order.pick('cancels in', [...ROUNDS, undefined])
  for (const { ref } of orders) await market.sell(ref)
  await market.work()

  isCalm = false
  for (const round of ROUNDS) {
    for (const order of orders) {
      for (const cents of returnedIn(order, round)) await market.startReturn(`${order.ref} ${round} ${cents}`)
      if (cancelRound(order) === round) await market.sale.cancel(order.ref)
    }
    await market.work()
    if (round === 1) await market.redrive()
  }
  expect(await market.open('parked')).not.toEqual([])
  isCalm = true
  const refundJobs = async () =>
    (await market.open('processing', 'unknown', 'parked')).filter(({ kind }) => kind !== 'market.sale')
  for (let round = 0; round < 10 && (await refundJobs()).length > 0; round++) {
    await market.redrive()
    await market.work()
  }

  const owed = orders.map((order) => {
    const returned = ROUNDS.flatMap((round) => returnedIn(order, round)).reduce((sum, cents) => sum + cents, 0)
    const kept = cancelRound(order) === undefined ? Math.max(0, PRICE - returned) : 0
    return [kept, (kept * SHARE) / PRICE]
  })
  expect(orders.map(({ ref }) => market.restsOf(ref))).toEqual(owed)
  expect(await refundJobs()).toEqual([])
})

test(`refunds by hand between returns, cancels and redrives never add up to more than was paid (SEED=${SEED})`, async () => {
  const orders = Array.from({ length: sized(24, 10, 100) }, (_, at) => new Order(SEED, `order-${at}`, 'saga'))
  let isCalm = true
  const market = await marketplace((path, ref) => {
    const order = orders.find((one) => one.ref === ref) as Order
    return isCalm
      ? undefined
      : order.pick(`${path} ${order.count(path)}`, ['no funds', 'lost answer', undefined] as const)
  })
  for (const { ref } of orders) await market.sell(ref)
  await market.work()

  isCalm = false
  for (const round of ROUNDS) {
    for (const order of orders) {
      const byHand = Math.min(order.pick(`by hand in ${round}`, [0, 1_500]), market.restsOf(order.ref)[0] as number)
      market.refundByHand(order.ref, byHand)
      if (order.pick('cancels in', ROUNDS) === round) await market.sale.cancel(order.ref)
      else await market.startReturn(`${order.ref} ${round} 4000`)
    }
    await market.redrive()
    await market.work()
  }
  isCalm = true
  for (const _ of ROUNDS) {
    await market.redrive()
    await market.work()
  }

  const left = await market.open('processing', 'unknown', 'parked')
  const unsettled = orders.filter(({ ref }) => market.restsOf(ref)[0] !== 0)
  expect(unsettled.filter(({ ref }) => (market.restsOf(ref)[0] as number) < 0)).toEqual([])
  // Money that is still owed waits for a person.
  expect(unsettled.filter(({ ref }) => !left.some(({ key }) => key.split(/[ /]/).includes(ref)))).toEqual([])
  expect(left.map(({ reason }) => reason)).toContainEqual(expect.stringContaining('returned_by_hand'))
})
