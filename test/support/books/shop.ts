/** The shop's handlers, careful and careless ones, and one process that has defined them. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { KeyedKind } from '../../../src/domain/job/kind.ts'
import { type LiveOnce, type LiveOp, rejected } from '../../../src/index.ts'
import type { Crashes } from './crashes.ts'
import { type Payload, SHAPES, SHORT_SHAPES, type Shape } from './order.ts'
import type { Result } from './provider.ts'
import { type Booking, type Refund, Steps } from './steps.ts'
import { LONG_MS, REFUND_KIND, ROUND_MS, type World } from './world.ts'

const FAILURES_MAX = 3
const RETENTION_MS = 400 * 86_400_000
const SLOW = { leaseMs: LONG_MS, backoff: { minMs: LONG_MS, maxMs: LONG_MS } }

const soldOut = () => rejected({ code: 'SOLD_OUT' })
const payAndBook = async (steps: Steps) => steps.book([await steps.pay()])
const sell = async (steps: Steps) => deliver(steps, [await steps.payRefundably()])

async function deliver(steps: Steps, payments: readonly Result[]): Promise<unknown> {
  if (steps.order.has('soldOut')) return soldOut()
  await steps.book(payments)
  if (!steps.order.isShort) steps.unbookIfRejected(payments)
  return await steps.mail()
}

const HANDLERS: Record<Shape, (steps: Steps, refund: Refund, booking: Booking) => Promise<unknown>> = {
  plain: payAndBook,
  request: payAndBook,
  rawWebhook: payAndBook,
  outage: payAndBook,
  cart: sell,
  tick: sell,
  async saga(steps) {
    await steps.holdSeat()
    steps.freeSeatIfRejected()
    return await sell(steps)
  },
  /** Its compensation refunds nothing, even if it is registered directly after the charge. */
  async seatOnly(steps) {
    const isEarly = steps.order.pick('registers early', [true, false])
    await steps.holdSeat()
    if (isEarly) steps.freeSeatIfRejected()
    const payment = await steps.pay()
    if (!isEarly) steps.freeSeatIfRejected()
    await steps.book([payment])
  },
  async parallel(steps) {
    const payments = [steps.payRefundably(), steps.payRefundably('voucher')]
    await Promise.allSettled(payments)
    return await deliver(steps, await Promise.all(payments))
  },
  /** Refunds in a plain step, which a cancel can prevent. */
  async ownRefund(steps) {
    const payment = await steps.pay()
    if (!steps.order.has('soldOut')) return await steps.book([payment])
    await steps.call('refund-charge', { refunds: payment.id })
    return soldOut()
  },
  /** Its first call moves no money, and may stay after a decline. */
  async newCustomer(steps) {
    await steps.call('customer')
    await payAndBook(steps)
  },
  voucher: async (steps) => steps.book([await steps.pay('voucher'), await steps.pay()]),
  async newsletter(steps) {
    await steps.mail()
    await steps.book([])
  },
  /** The seat commits after its sibling has made the handler reject. */
  async lateSeat(steps) {
    await steps.payRefundably()
    let failSibling = () => {}
    const sibling = new Promise((_, reject) => {
      failSibling = () => reject(new Error('the other seat is taken'))
    })
    const holdSeat = async () => {
      await steps.holdSeat(async () => {
        failSibling()
        await nextTurn()
      })
      if (steps.order.pick('frees its seat', [true, false])) steps.freeSeatIfRejected()
      // A replay skips the work of the step.
      failSibling()
    }
    return await Promise.all([sibling, holdSeat()]).catch(soldOut)
  },
  /** Each call is throttled once, which is more often than the job may fail. */
  async payout(steps) {
    const payments: Result[] = []
    for (let seller = 0; seller <= FAILURES_MAX; seller++) payments.push(await steps.pay(`seller-${seller}`))
    await steps.book(payments)
  },
  /** The mail asks for the payment, and gives a signal or a cancel the time to come before the wait. */
  async checkout(steps) {
    await steps.holdSeat()
    steps.freeSeatIfRejected()
    await steps.mail()
    const payment = await steps.awaitTransfer()
    if (payment === undefined) return rejected({ code: 'UNPAID' })
    await steps.sleepOneRound()
    if (steps.order.has('soldOut')) return soldOut()
    await steps.book([payment])
    return steps.unbookIfRejected([payment])
  },
  async subscription(steps) {
    await steps.call('update')
    await steps.storePlan()
  },
  async shortSaga(steps, refund) {
    await steps.holdSeat()
    return await deliver(steps, [await steps.payWithUndo(refund)])
  },
  /** It does not wait for the voucher after a declined charge. */
  shortParallel: async (steps, refund) =>
    deliver(steps, await Promise.all([steps.payWithUndo(refund), steps.payWithUndo(refund, 'voucher')])),
  /** One step in a loop. Its deploy adds a step, and has listed both handlers for the first version. */
  async instalments(steps, refund) {
    const payments: Result[] = []
    for (const name of ['voucher', 'charge']) {
      await steps.op.sleep('rest', name === 'voucher' ? 0 : 0.75 * ROUND_MS)
      payments.push(await steps.payWithUndo(refund, name, 'instalment'))
    }
    return await deliver(steps, payments)
  },
  async group(steps, refund, booking) {
    const payments = [await steps.payWithUndo(refund, 'voucher'), await steps.payWithUndo(refund)]
    return (await steps.bookInChildren(booking, payments)) && !steps.order.has('soldOut')
      ? await steps.mail()
      : soldOut()
  },
  async shortCheckout(steps, refund) {
    await steps.holdSeat()
    await (steps.order.has('charges') ? steps.payWithUndo(refund) : steps.mail())
    const payment = await (steps.order.has('reminds') ? steps.awaitTransferPatiently() : steps.awaitTransfer())
    if (payment === undefined) return rejected({ code: 'UNPAID' })
    await steps.sleepOneRound()
    return steps.order.has('soldOut') ? soldOut() : await steps.book([payment])
  },
}

type Handler = (op: LiveOp<unknown>, payload: Payload) => Promise<unknown>

export interface Shop {
  readonly once: LiveOnce<unknown>
  /** Only a short season has the short shapes and `refund`. */
  readonly kinds: Readonly<Record<Shape, KeyedKind<unknown, Payload, unknown>> & { refund: Refund; booking: Booking }>
  /** For `once.run`. */
  readonly handleRequest: Handler
}

export function openShop(world: World, crashes: Crashes, once: LiveOnce<unknown>): Shop {
  const handlerOf =
    (shape: Shape, version: number): Handler =>
    async (op, payload) => {
      const steps = new Steps(world, op, payload)
      if (world.mustRest(steps.order)) steps.order.faults.add('ran during a pause')
      crashes.follow(op.id, steps.order)
      if (version === 2) await op.memo('added-by-the-deploy', () => true)
      else if (shape === 'instalments' && world.isDeployed) steps.order.count('continued by the former handler')
      if (shape === 'shortCheckout' && !world.isDeployed) await op.memo('dropped-by-the-deploy', () => true)
      return await HANDLERS[shape](steps, kinds.refund, kinds.booking)
    }
  const earlierOf = (shape: Shape) =>
    shape === 'instalments' ? [handlerOf(shape, 2), handlerOf(shape, 1)] : handlerOf(shape, 1)
  const define = (shape: Shape, more: object = {}) =>
    once.define(shape, {
      ...(world.isDeployed && shape !== 'request'
        ? { version: 2, handler: handlerOf(shape, 2), earlier: { 1: earlierOf(shape) } }
        : { handler: handlerOf(shape, 1) }),
      ...(world.plan.parksRefused && { whenRefused: 'park' as const }),
      ...SLOW,
      // Waits count against an explicit limit.
      failuresMax: shape === 'outage' ? undefined : FAILURES_MAX,
      retentionMs: RETENTION_MS,
      unordered: ['parallel', 'shortParallel', 'lateSeat'].includes(shape),
      ...more,
    })
  const defined: Record<string, unknown> = Object.fromEntries(SHAPES.map((shape) => [shape, define(shape)]))
  if (world.plan.isShort) {
    const refund = defineRefund(world, crashes, once)
    const refOf = ({ ref }: Payload) => ref
    defined[REFUND_KIND] = refund
    defined['booking'] = defineBooking(world, crashes, once)
    for (const shape of SHORT_SHAPES) {
      const whenUnused = shape === 'shortCheckout' ? { paid: refund } : undefined
      const limit = shape === 'group' ? { perScope: 1 } : undefined
      defined[shape] = define(shape, { key: refOf, scope: refOf, whenUnused, limit })
    }
  }
  const kinds = defined as Shop['kinds']
  return { once, kinds, handleRequest: handlerOf('request', 1) }
}

/** The children of several orders share a batch, which the bug of one order rolls back. */
function defineBooking(world: World, crashes: Crashes, once: LiveOnce<unknown>): Booking {
  return once.define<Parameters<Booking['add']>[0], string>('booking', {
    ...SLOW,
    failuresMax: FAILURES_MAX,
    retentionMs: RETENTION_MS,
    handlerTimeoutMs: LONG_MS,
    async handleBatch({ tx, jobs }) {
      for (const { id, payload } of jobs) {
        const order = world.orderOf(payload.ref)
        crashes.follow(id, order)
        await world.write(tx, { ref: order.ref, account: 'payment', item: payload.item, change: 1 })
        if (order.has('bug') && !world.isCalm) throw new Error('a bug in the shop')
      }
      return jobs.map(({ payload }) => payload.item)
    },
  })
}

function defineRefund(world: World, crashes: Crashes, once: LiveOnce<unknown>): Refund {
  return once.defineRefund(REFUND_KIND, {
    ...SLOW,
    perTenant: true,
    failuresMax: FAILURES_MAX,
    retentionMs: 2 * RETENTION_MS,
    async handler(op, { id, tenant }) {
      const order = world.orderOf(tenant)
      const name = `refund-${id.split('_')[0]}`
      crashes.follow(op.id, order)
      await new Steps(world, op, order.job().payload).call(name, { refunds: id })
      order.note(`job ${name}`)
    },
  })
}
