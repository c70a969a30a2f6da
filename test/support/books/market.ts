/**
 * A season of a marketplace: a charge, transfers to two sellers, reversals, refunds in parts, and fees. Its calls declare their
 * direction, and the plan chooses their names. No draw depends on a name.
 */
import type { Store } from '../../../src/contracts/store/store.ts'
import { type CallFacts, createOnce, type LiveOnce, type LiveOp, rejected } from '../../../src/index.ts'
import { KEYS } from '../scenes/encrypted-shop.ts'
import { Crashes } from './crashes.ts'
import { Order } from './order.ts'
import type { Place } from './places.ts'
import { ACT, LONG_MS, ROUND_MS } from './world.ts'

const PRICE = 10_000
const SHARES = { ann: 5_400, bob: 3_600 }
const CALM_ROUND = 4
const ROUNDS_MAX = 30
const SLOW = { leaseMs: LONG_MS, backoff: { minMs: LONG_MS, maxMs: LONG_MS } }

type Op = LiveOp<unknown>
type Direction = NonNullable<CallFacts['direction']>

export interface MarketPlan {
  readonly seed: number
  readonly orders: number
  readonly isEncrypted: boolean
  /** The name of the step that has this role. */
  readonly nameOf: (role: string) => string
}

/** A line of the provider's record. */
interface Movement {
  readonly order: Order
  readonly role: string
  readonly direction: Direction
  readonly amount: number
  /** The role of the call whose money it returns. */
  readonly returns?: string | undefined
}

export class Market {
  readonly #place: Place
  readonly #plan: MarketPlan
  readonly #store: Store<unknown>
  readonly #crashes: Crashes
  readonly #orders: readonly Order[]
  readonly #record: Movement[] = []
  readonly #answers = new Map<string, 'applied' | 'refused'>()
  /** The payment for which an entry would stand, by the id of a refund job, or by an id and a step. */
  readonly #payments = new Map<string, string>()
  /** The commission of each attempt to book it. The database decides which lines count. */
  readonly #lines: { readonly order: Order; readonly amount: number }[] = []
  #round = 0

  constructor(place: Place, plan: MarketPlan) {
    this.#place = place
    this.#plan = plan
    this.#store = place.connect()
    this.#crashes = new Crashes([this.#store])
    this.#orders = Array.from({ length: plan.orders }, (_, at) => new Order(plan.seed, `order-${at}`, 'saga'))
  }

  /** @returns the orders, each with its faults, and its end as `outcome`. */
  async play(): Promise<readonly Order[]> {
    const encryption = this.#plan.isEncrypted ? KEYS : undefined
    const once = createOnce({ store: this.#store, encryption, quiet: true, purge: false })
    try {
      const sale = this.#define(once)
      for (const { ref } of this.#orders) await sale.add(ref)
      for (; this.#round < ROUNDS_MAX; this.#round++) {
        const working = await once.work()
        await working.drain({ timeoutMs: LONG_MS })
        await working.stop()
        for (const order of this.#orders) {
          const isDue = order.has('cancel') && order.pick('cancels in round', [0, 1, 2]) === this.#round
          if (isDue && (await sale.cancel(order.ref)) !== 'decided') order.note('cancel')
        }
        const open = await once.admin.unfinished({ states: ['processing', 'unknown', 'parked'], limit: 1_000 })
        if (open.length === 0) break
        for (const { id, state } of open)
          if (state === 'parked' && this.#round >= CALM_ROUND) await once.admin.redrive({ id }, ACT)
        await this.#place.advance(ROUND_MS)
      }
      await this.#judge(once)
      return this.#orders
    } finally {
      await once.close()
    }
  }

  #define(once: LiveOnce<unknown>) {
    const { nameOf } = this.#plan
    const orderOf = (id: string) => this.#orders.find(({ ref }) => ref === id.split('/')[0]) as Order
    const undo = once.defineRefund('undo', {
      ...SLOW,
      handler: async (op, { id }) => {
        const [order, role = ''] = [orderOf(id), id.split('/')[1]]
        this.#payments.set(op.id, id)
        await op.effect(nameOf('look'), { request: id, delivery: 'at-least-once', call: () => null })
        if (order.pick(`only looks at ${role}`, [true, false, false, false])) return order.note('only looked')
        await this.#giveBack(op, order, role)
      },
    })
    return once.define('sale', {
      ...SLOW,
      key: (ref: string) => ref,
      whenRefused: 'park',
      handler: async (op, ref) => {
        const order = orderOf(ref)
        this.#crashes.follow(op.id, order)
        for (const [role, amount] of Object.entries({ charge: PRICE, ...SHARES })) {
          const way = order.pick(`way back of ${role}`, ['job', 'steps', 'steps', 'none'])
          this.#payments.set(`${op.id} ${nameOf(role)}`, `${ref}/${role}`)
          const call = this.#call({ order, role, amount, direction: role === 'charge' ? 'in' : 'out' })
          await op.effect(nameOf(role), way === 'job' ? { ...call, undo } : call)
          if (way === 'steps') op.onRejected(nameOf(`after-${role}`), () => this.#giveBack(op, order, role))
        }
        await op.sleep(nameOf('delivery'), 1.5 * ROUND_MS)
        if (order.has('soldOut')) return rejected('LOST')
        const goodwill = order.has('cancel') ? 0 : order.pick('goodwill', [0, 500])
        if (goodwill > 0) {
          const refund = { order, role: 'goodwill', amount: goodwill, direction: 'refund', returns: 'charge' } as const
          await op.effect(nameOf('goodwill'), this.#call(refund))
        }
        const book = (tx: unknown, amount: number) => this.#place.write(tx, this.#lines.push({ order, amount }) - 1)
        const commission = PRICE - SHARES.ann - SHARES.bob - goodwill
        return await op.transaction(nameOf('book'), async ({ tx }) => void (await book(tx, commission)), {
          undo: ({ tx }) => book(tx, -commission),
        })
      },
    })
  }

  /** Returns all of a payment, in one part or in two, or keeps a part. A careless shop catches the refusals. */
  async #giveBack(op: Op, order: Order, returns: string): Promise<void> {
    const send = (movement: Omit<Movement, 'order'>) =>
      op.effect(this.#plan.nameOf(movement.role), this.#call({ ...movement, order })).catch((error: Error) => {
        if (error.name !== 'EffectRefused' || !order.pick('catches', [true, false])) throw error
        order.note('caught')
      })
    if (returns === 'charge' && order.pick('takes a fee', [true, false]))
      await send({ role: 'fee', direction: 'in', amount: 200 })
    const share = SHARES[returns as keyof typeof SHARES]
    const choices = returns === 'charge' ? [[PRICE], [6_000, 4_000], [9_900]] : [[share], [share], [share - 400]]
    for (const [at, amount] of order.pick(`parts of ${returns}`, choices).entries())
      await send({
        role: `${returns}-back-${at}`,
        direction: returns === 'charge' ? 'refund' : 'reversal',
        amount,
        returns,
      })
  }

  /** The provider refuses with a 402, whichever way the money moves, and repeats its answer to a key. */
  #call(movement: Movement) {
    const { order, role, amount, direction } = movement
    const call = (_request: null, { idempotencyKey }: { readonly idempotencyKey: string }) => {
      const isShort = this.#round < CALM_ROUND && order.pick(`no funds for ${role}`, [true, false, false, false, false])
      const isRepeat = this.#answers.has(idempotencyKey)
      if (!isRepeat) {
        const isRefused = role === 'charge' ? order.has('declined') : isShort
        this.#answers.set(idempotencyKey, isRefused ? 'refused' : 'applied')
        order.note(`${direction} ${isRefused ? 'refused' : 'applied'}`, role)
        if (!isRefused) this.#record.push(movement)
      }
      if (order.count(`call of ${role}`) === 1 && order.pick(`answer of ${role} is lost`, [true, false, false, false]))
        throw Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })
      if (this.#answers.get(idempotencyKey) === 'applied') return { id: `${order.ref}/${role}` }
      const headers = isRepeat ? { 'idempotent-replayed': 'true' } : {}
      // The effect throws a failed Response.
      return Response.json({ error: { code: 'card_declined' } }, { status: 402, headers }) as never
    }
    const facts = { amount, currency: 'EUR', direction }
    const limits = { keyLifetimeMs: null, patienceMs: 0, timeoutMs: LONG_MS }
    return { request: null, delivery: 'keyed', provider: 'stripeV1', facts, call, ...limits } as const
  }

  async #judge({ admin }: LiveOnce<unknown>): Promise<void> {
    const entries = (await admin.unaccounted({ limit: 1_000 })).map(({ id, effect, cause }) => ({
      payment: this.#payments.get(id) ?? this.#payments.get(`${id} ${effect}`) ?? `${id} ${effect}`,
      cause,
    }))
    const committed = new Set(await this.#place.committed())
    const known = new Set(this.#payments.values())
    for (const { payment } of entries) if (!known.has(payment)) this.#orders[0]?.faults.add(`lists ${payment}`)
    for (const order of this.#orders) {
      const { state } = (await admin.show({ scope: 'sale', key: order.ref })) ?? {}
      const record = this.#record.filter((one) => one.order === order)
      const total = (is: (one: Movement) => boolean) => sum(record.filter(is))
      const restOf = (role: string) => total((one) => one.role === role) - total((one) => one.returns === role)
      const causesOf = (role: string) =>
        entries.filter(({ payment }) => payment === `${order.ref}/${role}`).map(({ cause }) => cause)
      const roles = ['charge', ...Object.keys(SHARES)]
      const listed = roles.filter((role) => causesOf(role).length > 0)

      const isSold = !order.has('declined') && !order.has('soldOut') && !order.saw('cancel')
      if (state !== (isSold ? 'succeeded' : 'rejected')) order.faults.add(`ends ${state}`)
      if (new Set(record.map(({ role }) => role)).size < record.length) order.faults.add('a call was applied twice')
      for (const role of roles) {
        if (listed.includes(role) !== (!isSold && restOf(role) > 0))
          order.faults.add(`${role}: ${restOf(role)} are left, and it is listed ${causesOf(role).length} times`)
      }
      const fees = total(({ role }) => role === 'fee')
      const comesIn = ({ direction }: Movement) => direction === 'in' || direction === 'reversal'
      const moneyIn = total(comesIn)
      const kept = fees + sum(this.#lines.filter((line, at) => line.order === order && committed.has(at)))
      const moneyOut = total((one) => !comesIn(one))
      const open = sum(listed.map((role) => ({ amount: role === 'charge' ? restOf(role) : -restOf(role) })))
      if (moneyIn !== kept + moneyOut + open)
        order.faults.add(`in ${moneyIn}, kept ${kept}, paid out or refunded ${moneyOut}, listed ${open}`)

      for (const role of listed) order.note(`${role === 'charge' ? 'charge' : 'transfer'} listed`, role)
      const ends = roles.map((role) => `${role} ${restOf(role)} ${causesOf(role).join()}`)
      order.outcome = [state, `kept ${kept}`, ...ends].join(', ')
    }
  }
}

function sum(lines: readonly { readonly amount: number }[]): number {
  return lines.reduce((total, { amount }) => total + amount, 0)
}
