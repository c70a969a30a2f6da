/** One order: the plan that the seed draws for it, and the things that happen to it. */
import { createHash } from 'node:crypto'
import type { UnaccountedEffect } from '../../../src/index.ts'

/** Complications, each with its share of the orders that can have it. */
const TWISTS = {
  declined: 0.2,
  soldOut: 0.4,
  /** The provider answers 400 until the calm. */
  chargeRefused: 0.25,
  refundRefused: 0.3,
  /** The compensation refunds less than the payment. */
  shortRefund: 0.3,
  /** The booking throws until the calm. */
  bug: 0.3,
  crash: 0.3,
  cancel: 0.45,
  /** The job replaces a delayed one. */
  draft: 0.2,
  /** The deploy adds a field to the requests. */
  changedRequest: 0.3,
  /** The customer calls `kind.run` after the deploy. */
  impatient: 0.15,
  /** A hasty colleague ends the parked job as "not applied". */
  closed: 0.5,
  /** A colleague acts on a version from before the operator's act. */
  staleAct: 0.3,
  webhook: 0.3,
  erased: 0.15,
  /** A colleague pauses its kind, and so the other orders of its shape too. */
  pause: 0.12,
  paysTwice: 0.3,
  /** The first webhook fails after its signal. */
  senderFails: 0.3,
  /** The checkout makes a charge of its own, which the webhook delivers too. */
  charges: 0.5,
  /** The support desk asks for a refund that the provider has already made. */
  complains: 0.5,
  /** The checkout waits once with `keepOpen`, and then sends its mail again. */
  reminds: 0.5,
  /** Its calls have `attemptsMax`, and its handler does not catch their error. */
  bounded: 0.25,
}
export type Twist = keyof typeof TWISTS

const ANY: readonly Twist[] = ['bug', 'crash', 'webhook', 'staleAct', 'pause']
const JOB: readonly Twist[] = [...ANY, 'declined', 'draft', 'erased', 'bounded']
const SALE: readonly Twist[] = [...JOB, 'cancel', 'chargeRefused', 'closed', 'impatient']
const CHECKOUT: readonly Twist[] = [
  'bug',
  'crash',
  'cancel',
  'soldOut',
  'impatient',
  'erased',
  'pause',
  'paysTwice',
  'senderFails',
]

/** These use `add`, `undo`, `declined` and `whenUnused`. The last has `perScope`, and children with `handleBatch`. */
export const SHORT_SHAPES = ['shortSaga', 'shortParallel', 'shortCheckout', 'instalments', 'group'] as const

/** The handlers of ./shop.ts. */
export type Shape =
  | 'plain'
  | 'saga'
  | 'seatOnly'
  | 'parallel'
  | 'ownRefund'
  | 'newCustomer'
  | 'voucher'
  | 'newsletter'
  | 'request'
  | 'rawWebhook'
  | 'lateSeat'
  | 'payout'
  | 'outage'
  | 'subscription'
  | 'cart'
  | 'tick'
  | 'checkout'
  | (typeof SHORT_SHAPES)[number]

const TWISTS_OF: Record<Shape, readonly Twist[]> = {
  plain: SALE,
  saga: [...SALE, 'soldOut', 'refundRefused', 'shortRefund', 'changedRequest'],
  seatOnly: [...JOB, 'cancel'],
  parallel: [...JOB, 'cancel', 'soldOut', 'refundRefused'],
  ownRefund: [...JOB, 'cancel', 'soldOut'],
  newCustomer: JOB,
  voucher: [...JOB, 'chargeRefused'],
  newsletter: ['bug', 'crash', 'cancel', 'closed'],
  request: ['bug', 'crash', 'webhook', 'declined'],
  rawWebhook: ['declined'],
  lateSeat: ['webhook'],
  payout: ['pause'],
  outage: [],
  subscription: ANY,
  cart: ANY,
  tick: ANY,
  checkout: CHECKOUT,
  shortSaga: [...SALE, 'soldOut', 'refundRefused', 'changedRequest', 'complains'],
  shortParallel: [...JOB, 'cancel', 'soldOut', 'refundRefused', 'complains'],
  shortCheckout: [...CHECKOUT, 'charges', 'refundRefused', 'complains', 'reminds'],
  group: [...JOB, 'cancel', 'soldOut', 'refundRefused'],
  instalments: [...JOB, 'cancel', 'soldOut', 'refundRefused', 'complains'],
}

export type Feature = Shape | Twist

const isShort = (shape: Shape) => SHORT_SHAPES.some((one) => one === shape)
export const SHAPES: readonly Shape[] = (Object.keys(TWISTS_OF) as Shape[]).filter((shape) => !isShort(shape))
const DELIVERIES = ['keyed', 'keyed', 'keyed with reconcile', 'reconciled', 'at-most-once'] as const

/** An order of a series is started this many times, and each edition replaces the one before. */
export const EDITIONS = 3

export interface Payload {
  readonly ref: string
  readonly card: string
  readonly edition: number
}

export class Order {
  /** Also its key, and the first part of its scope. */
  readonly ref: string
  readonly shape: Shape
  readonly twists: readonly Twist[]
  readonly delivery: (typeof DELIVERIES)[number]
  readonly story: string[] = []
  readonly faults: Set<string> = new Set()
  /** The entries for which the operator has accounted, each with the state of its operation. */
  readonly listed: (UnaccountedEffect & { readonly state: string | undefined })[] = []
  /** The round in which its handler first reached each wait. */
  readonly waitsSince: Map<string, number> = new Map()
  outcome: string | undefined
  readonly #seed: number
  readonly #counts = new Map<string, number>()

  constructor(seed: number, ref: string, shape: Shape, without: readonly Feature[] = []) {
    this.#seed = seed
    this.ref = ref
    this.shape = shape
    this.twists = TWISTS_OF[shape].filter((twist) => !without.includes(twist) && this.#draw(twist) < TWISTS[twist])
    this.delivery = this.pick('delivery', DELIVERIES)
  }

  /** Personal data, which a search of the database can recognise. */
  get card(): string {
    return `card-of-${this.ref}-end`
  }

  get isShort(): boolean {
    return isShort(this.shape)
  }

  get isCheckout(): boolean {
    return this.shape === 'checkout' || this.shape === 'shortCheckout'
  }

  get name(): { scope: string | string[]; key: string } {
    return { scope: this.isShort ? [this.ref, this.shape] : this.ref, key: this.ref }
  }

  get isSeries(): boolean {
    return ['subscription', 'cart', 'tick'].includes(this.shape)
  }

  /** Its only problem is a provider that asks it to wait. */
  get onlyWaits(): boolean {
    return this.shape === 'payout' || this.shape === 'outage'
  }

  /** It has reached `waitFor` and not left its `sleep`, and nothing has disturbed it. */
  get isInHealthyWait(): boolean {
    return this.waitsSince.size > 0 && !this.saw('woke', 'timed out', 'crash', 'cancel')
  }

  job(edition = 1): Order['name'] & { payload: Payload } {
    return { ...this.name, payload: { ref: this.ref, card: this.card, edition } }
  }

  has(twist: Twist): boolean {
    return this.twists.includes(twist)
  }

  /** A question always gets the same answer, so neither timing nor a new question changes the others. */
  pick<T>(question: string, choices: readonly T[]): T {
    return choices[Math.floor(this.#draw(question) * choices.length)] as T
  }

  /** @returns how often the event has now happened. */
  count(event: string): number {
    const count = (this.#counts.get(event) ?? 0) + 1
    this.#counts.set(event, count)
    return count
  }

  /** Counts the event, and adds it to the story. */
  note(event: string, detail?: string): void {
    this.count(event)
    this.story.push(detail === undefined ? event : `${event} (${detail})`)
  }

  saw(...events: readonly string[]): boolean {
    return events.some((event) => this.#counts.has(event))
  }

  #draw(question: string): number {
    return createHash('sha256').update(`${this.#seed} ${this.ref} ${question}`).digest().readUInt32BE() / 2 ** 32
  }
}

/** Mutants rely on the draws of `drawOrders`, so the short forms have seasons of their own. */
export function drawShortOrders(seed: number, count: number, without: readonly Feature[]): Order[] {
  const turns = [...SHORT_SHAPES, 'shortCheckout', 'saga', 'shortSaga', 'shortCheckout', 'checkout'] as const
  return Array.from(
    { length: count },
    (_, index) => new Order(seed, `order-${index}`, turns[index % turns.length] as Shape, without),
  )
}

/** These vary little, so one of each is enough for a season. Checkouts take their further turns. */
const ONE_EACH: readonly Shape[] = ['newCustomer', 'newsletter', 'payout']

export function drawOrders(seed: number, count: number, without: readonly Feature[]): Order[] {
  // These two have the most twists.
  const all = [...SHAPES, ...(['plain', 'saga', 'saga', 'saga'] as const)]
  const turns = all.filter((one) => one !== 'checkout' && !without.includes(one))
  return Array.from({ length: count }, (_, index) => {
    const shape = turns[index % turns.length] as Shape
    const isCheckout = index >= turns.length && ONE_EACH.includes(shape) && !without.includes('checkout')
    return new Order(seed, `order-${index}`, isCheckout ? 'checkout' : shape, without)
  })
}
