/** The state that shop, customers and operator share during one season. */
import type { Release } from '../released-code.ts'
import { drawOrders, drawShortOrders, type Feature, type Order, type Shape } from './order.ts'
import type { Place } from './places.ts'
import { Provider } from './provider.ts'

/** The database's clock moves this far between two rounds: beyond each lease, backoff and `settleAfterMs`. */
export const ROUND_MS: number = 20 * 60_000
/** For leases, backoffs and time limits, so that none ends within a round on a slow machine. */
export const LONG_MS: number = ROUND_MS / 2
/** The operator comes this long after the workers, when no call can arrive any more. */
export const SETTLE_MS: number = ROUND_MS / 5
export const DEPLOY_ROUND = 2
/** From this round on, the causes of all failures are mended, except for the long outage. */
export const CALM_ROUND = 6
export const REFUND_KIND = 'refund'
export const ACT = { actor: 'ann', reason: 'as advised' }

export interface Plan {
  readonly seed: number
  readonly orders: number
  readonly isEncrypted: boolean
  /** The kinds have `whenRefused: 'park'`. */
  readonly parksRefused: boolean
  /** The operator acts on whole kinds and effects. */
  readonly actsInBulk: boolean
  /** Most orders have one of the `SHORT_SHAPES`. */
  readonly isShort?: boolean
  readonly without: readonly Feature[]
  /** The code of the second worker. */
  readonly beside?: Release | undefined
}

/** A line in the shop's own books. A compensation adds a line with the opposite `change`. */
export interface Line {
  readonly ref: string
  readonly account: 'payment' | 'seat' | 'plan'
  readonly item: string
  readonly change: 1 | -1
}

export interface Pause {
  /** The order whose twist it is. */
  readonly order: Order
  readonly round: number
  readonly isTimed: boolean
}

export class World {
  round = 0
  readonly orders: readonly Order[]
  readonly plan: Plan
  readonly place: Place
  readonly provider: Provider = new Provider(this)
  readonly pauses: Map<Shape, Pause> = new Map()
  readonly #written: Line[] = []

  constructor(place: Place, plan: Plan) {
    this.place = place
    this.plan = plan
    this.orders = (plan.isShort ? drawShortOrders : drawOrders)(plan.seed, plan.orders, plan.without)
  }

  get isCalm(): boolean {
    return this.round >= CALM_ROUND
  }

  get isDeployed(): boolean {
    return this.round >= DEPLOY_ROUND
  }

  /** In the round of the pause, a job may have been claimed before it. */
  mustRest({ shape }: Order): boolean {
    return (this.pauses.get(shape)?.round ?? this.round) < this.round
  }

  /** The order of the event in ./routes.ts. Those routes are today's, and refuse the `once` of another release. */
  get announced(): Order | undefined {
    return this.plan.beside === undefined ? this.orders.find(({ shape }) => shape === 'lateSeat') : undefined
  }

  /** Takes a reference, or a scope as the store returns it. */
  orderOf(name: string | undefined): Order {
    const order = name?.includes('stripe')
      ? this.announced
      : this.orders.find(({ ref }) => name === ref || name?.startsWith(`["${ref}"`))
    if (order === undefined) throw new Error(`${name} names no order`)
    return order
  }

  /** The database gets the number of the line, and so decides whether it counts. */
  async write(tx: unknown, line: Line): Promise<void> {
    await this.place.write(tx, this.#written.push(line) - 1)
  }

  async books(): Promise<readonly Line[]> {
    const committed = new Set(await this.place.committed())
    return this.#written.filter((_, number) => committed.has(number))
  }
}
