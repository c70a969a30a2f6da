/** The steps of which the handlers in ./shop.ts consist, for one attempt at one order. */
import {
  type EffectOptions,
  found,
  type LiveKind,
  type LiveOp,
  type LiveRefundKind,
  notApplied,
} from '../../../src/index.ts'
import { EDITIONS, type Order, type Payload } from './order.ts'
import { DOUBTFUL, keep, type Result, resultOf, type Sent } from './provider.ts'
import { type Line, LONG_MS, ROUND_MS, SETTLE_MS, type World } from './world.ts'

export type Refund = LiveRefundKind<unknown, { id: string; tenant: string }, unknown>

export type Booking = LiveKind<unknown, Payload & { readonly item: string }, string>

export class Steps {
  readonly op: LiveOp<unknown>
  readonly order: Order
  readonly #world: World
  readonly #edition: number
  readonly #mayPay: boolean
  readonly #patienceMs: number | undefined

  constructor(world: World, op: LiveOp<unknown>, { ref, edition }: Payload) {
    this.op = op
    this.order = world.orderOf(ref)
    this.#world = world
    this.#edition = edition
    const { order } = this
    // The many pauses of the storm would take real time.
    this.#patienceMs = order.onlyWaits ? undefined : 0
    const repeats = order.delivery === 'keyed'
    this.#mayPay = !order.saw('cancel') || (repeats && order.saw(...DOUBTFUL, 'crash', 'cancel during a call'))
  }

  call(name: string, fields: Omit<Sent, 'edition'> = {}): Promise<Result> {
    return this.op.effect(name, this.#optionsOf(name, fields))
  }

  #optionsOf(name: string, fields: Omit<Sent, 'edition'>): EffectOptions<Sent, Result> {
    const { order } = this
    const { provider, isDeployed } = this.#world
    const added = order.has('changedRequest') && isDeployed && { description: 'Ticket' }
    const isShortRefund = fields.refunds !== undefined && order.has('shortRefund')
    const amount = isShortRefund ? 4_000 : fields.cents
    const direction = fields.refunds !== undefined ? 'refund' : amount === undefined ? undefined : 'in'
    let calls = 0
    return {
      request: { ...fields, ...added, ...order.job(this.#edition).payload },
      delivery: order.delivery === 'keyed with reconcile' ? 'keyed' : order.delivery,
      provider: 'stripeV1',
      facts: direction && { direction, reference: order.ref, ...(amount !== undefined && { amount, currency: 'EUR' }) },
      timeoutMs: LONG_MS,
      settleAfterMs: SETTLE_MS,
      patienceMs: this.#patienceMs,
      ...this.#bound(),
      keep,
      call: async (sent, { idempotencyKey: key }) => {
        calls += 1
        if (calls > 1 && order.onlyWaits) order.faults.add('waited in its slot')
        if (sent.cents !== undefined && !this.#mayPay) order.faults.add('sent after its cancel')
        // The effect throws a failed Response.
        return (await provider.receive({ ...sent, order, name, key })) as Result
      },
      ...(order.delivery.includes('reconcile') && {
        reconcile(_sent, { idempotencyKey }) {
          const applied = provider.find(idempotencyKey)
          return applied === undefined ? notApplied() : found(resultOf(applied))
        },
      }),
    }
  }

  #bound(): { readonly attemptsMax?: number } {
    return this.order.has('bounded') ? { attemptsMax: 2 } : {}
  }

  pay(name = 'charge'): Promise<Result> {
    return this.call(name, { cents: 4_200 })
  }

  async payRefundably(name = 'charge'): Promise<Result> {
    return this.#refundIfRejected(name, await this.pay(name))
  }

  async payWithUndo(undo: Refund, name = 'charge', step: string = name): Promise<Result> {
    const options = this.#optionsOf(name, { cents: 4_200 })
    const payment = await this.op.effect(step, { ...options, keep, undo, declined: ({ isPaid }) => isPaid === false })
    this.order.count('registered a refund')
    return payment
  }

  /** The payment of ./transfers.ts, if it comes by the second round from now. */
  async awaitTransfer(): Promise<Result | undefined> {
    const rounds = this.#roundsIn('paid')
    const paid = await this.op.waitFor<Result>('paid', { timeoutMs: 1.75 * ROUND_MS })
    if (paid.timedOut && rounds < 2) this.order.faults.add('timed out too soon')
    this.order.note(paid.timedOut ? 'timed out' : `got ${paid.value.id}`)
    if (paid.timedOut) return undefined
    const payment = { id: paid.value.id, isPaid: true }
    return this.order.isShort ? payment : this.#refundIfRejected('transfer', payment)
  }

  /** The same after one round, with a reminder. */
  async awaitTransferPatiently(): Promise<Result | undefined> {
    const paid = await this.op.waitFor<Result>('paid', { timeoutMs: 0.75 * ROUND_MS, keepOpen: true })
    this.order.note(paid.timedOut ? 'reminded' : `got ${paid.value.id}`)
    if (!paid.timedOut) return { id: paid.value.id, isPaid: true }
    await this.mail()
    return await this.awaitTransfer()
  }

  async sleepOneRound(): Promise<void> {
    const rounds = this.#roundsIn('cooling-off')
    await this.op.sleep('cooling-off', 0.75 * ROUND_MS)
    if (rounds < 1) this.order.faults.add('woke too soon')
    this.order.note('woke')
  }

  async mail(): Promise<void> {
    const call = { order: this.order, name: 'mail', edition: this.#edition }
    await this.op.effect('mail', {
      // A corrected subject stops no job.
      request: this.order.isShort && this.#world.isDeployed ? 'corrected' : null,
      delivery: 'at-least-once',
      timeoutMs: LONG_MS,
      patienceMs: this.#patienceMs,
      ...this.#bound(),
      call: (_sent, { idempotencyKey: key }) => this.#world.provider.receive({ ...call, key }),
    })
  }

  book(payments: readonly Result[]): Promise<void> {
    return this.#write('book', 'payment', paidIds(payments), 1, () => this.#meetBug())
  }

  /** One child books each payment. False if one of them was cancelled or has not ended. */
  async bookInChildren(kind: Booking, payments: readonly Result[]): Promise<boolean> {
    const { op, order } = this
    const world = this.#world
    const payloads = paidIds(payments).map((item) => ({ ...order.job().payload, item }))
    const children = await op.startChildren('book', kind, payloads, {
      async undo({ tx }, item) {
        order.note('undo of a child')
        await world.write(tx, { ref: order.ref, account: 'payment', item, change: -1 })
      },
    })
    const booked = await op.waitUntil('booked', () => kind.outcomes(children), {
      timeoutMs: 100 * ROUND_MS,
      everyMs: LONG_MS,
    })
    return !booked.timedOut && booked.value.every(({ state }) => state === 'succeeded')
  }

  unbookIfRejected(payments: readonly Result[]): void {
    this.op.onRejected('unbook', () => this.#write('unbook', 'payment', paidIds(payments), -1))
  }

  holdSeat(first?: () => Promise<void>): Promise<void> {
    return this.#write('seat', 'seat', ['A1'], 1, first)
  }

  freeSeatIfRejected(): void {
    this.op.onRejected('free', () => this.#write('free', 'seat', ['A1'], -1))
  }

  storePlan(): Promise<void> {
    return this.#write('plan', 'plan', [String(this.#edition)], 1, () => this.#meetBug())
  }

  #refundIfRejected(name: string, payment: Result): Result {
    this.order.count('registered a refund')
    this.op.onRejected(`refund-${name}`, () => this.call(`refund-${name}`, { refunds: payment.id }))
    return payment
  }

  #roundsIn(wait: string): number {
    const since = this.order.waitsSince.get(wait) ?? this.#world.round
    this.order.waitsSince.set(wait, since)
    return this.#world.round - since
  }

  /** In a short order, the step's `undo` reverses the items that the step has returned. */
  async #write(
    step: string,
    account: Line['account'],
    items: readonly string[],
    change: Line['change'],
    first?: () => Promise<void> | void,
  ): Promise<void> {
    const { ref, isShort } = this.order
    const work = async ({ tx }: { readonly tx: unknown }) => {
      await first?.()
      for (const item of items) await this.#world.write(tx, { ref, account, item, change })
      return isShort ? items : undefined
    }
    const undo = async ({ tx }: { readonly tx: unknown }, written: readonly string[] = []) => {
      this.order.note(`undo of ${step}`)
      for (const item of written) await this.#world.write(tx, { ref, account, item, change: -1 })
    }
    await this.op.transaction(step, work, { timeoutMs: LONG_MS, ...(isShort && { undo }) })
  }

  /** The newest edition of a series has no bug, so it could overtake the others. */
  #meetBug(): void {
    if (!this.order.has('bug') || this.#world.isCalm || this.#edition === EDITIONS) return
    this.order.note('bug')
    throw new Error('a bug in the shop')
  }
}

function paidIds(payments: readonly Result[]): string[] {
  return payments.filter(({ isPaid }) => isPaid).map(({ id }) => id)
}
