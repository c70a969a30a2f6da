/**
 * One season of the shop, in rounds. Each round has new processes: customers act, two workers take all due jobs, and the operator
 * reads the list. The database's clock moves only while nothing runs, and races happen inside the provider's calls, so no
 * result depends on the machine's speed.
 */
import { AsyncResource } from 'node:async_hooks'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce } from '../../../src/index.ts'
import { formsOf } from '../dump.ts'
import { KEYS } from '../scenes/encrypted-shop.ts'
import { compareStatements } from './bookkeeper.ts'
import { Crashes } from './crashes.ts'
import { erase, interrupt, readOutcome, visit } from './customers.ts'
import { faultsOf } from './judge.ts'
import { Operator } from './operator.ts'
import { Order } from './order.ts'
import { endPauses } from './pauses.ts'
import type { Place } from './places.ts'
import type { Call } from './provider.ts'
import { announce, type Kinds } from './routes.ts'
import { openShop, type Shop } from './shop.ts'
import { CALM_ROUND, LONG_MS, type Plan, ROUND_MS, SETTLE_MS, World } from './world.ts'

const ROUNDS_MAX = 32
/** Longer than the default retention, and shorter than that of the shop's kinds. */
const WEEKS_LATER_MS = 40 * 86_400_000

export class Season {
  readonly #world: World
  readonly #stores: readonly [Store<unknown>, Store<unknown>]
  readonly #crashes: Crashes

  constructor(place: Place, plan: Plan) {
    this.#world = new World(place, plan)
    this.#stores = [place.connect(), place.connect(plan.beside)]
    this.#crashes = new Crashes(this.#stores)
    tickEachRound(this.#stores[0], this.#world)
  }

  /** @returns the orders, each with its faults and its story. */
  async play(): Promise<readonly Order[]> {
    const world = this.#world
    let open = world.orders
    for (; world.round < ROUNDS_MAX && (world.round <= CALM_ROUND || open.length > 0); world.round++) {
      await this.#inProcess(0, (shop) => this.#trade(shop))
      await world.place.advance(SETTLE_MS)
      open = await this.#inProcess(0, (shop) => this.#operate(shop))
      await world.place.advance(ROUND_MS - SETTLE_MS)
    }
    const books = await world.books()
    for (const order of open) order.faults.add('the advice does not end it')
    const ended = world.orders.filter((order) => !open.includes(order))
    for (const order of ended)
      for (const fault of faultsOf(order, world.provider.record, books)) order.faults.add(fault)
    await world.place.advance(WEEKS_LATER_MS)
    await this.#inProcess(0, (shop) => this.#weeksLater(shop, ended))
    return world.orders
  }

  async #trade(shop: Shop): Promise<void> {
    const world = this.#world
    // A customer is not in the async context of the handler that it interrupts.
    world.provider.duringCall = AsyncResource.bind((call: Call, isAnswered: boolean) =>
      interrupt(world, shop, call, isAnswered).catch((error: unknown) => void call.order.faults.add(String(error))),
    )
    if (world.round === CALM_ROUND) await this.#afterStorm(shop)
    for (const order of world.orders) await visit(world, shop, order)
    await this.#inProcess(1, async (other) => {
      const billing = { ...shop, more: await announce(world, shop, 'billing') }
      const shipping = { ...other, more: await announce(world, other, 'shipping') }
      await work(world.round % 2 === 0 ? [billing, shipping] : [shipping, billing])
    })
    await world.provider.settle()
  }

  /** @returns the orders that are unfinished or were listed. */
  async #operate(shop: Shop): Promise<readonly Order[]> {
    const world = this.#world
    if (!world.isCalm && this.#stores[0].calls !== undefined) await compareStatements(world, shop.once.admin)
    const listed = await new Operator(world, shop.once.admin).followAdvice()
    await endPauses(world, shop.once.admin)
    const unfinished = await shop.once.admin.unfinished({ states: ['processing', 'unknown', 'parked'], limit: 1_000 })
    // A request that has changed nothing may wait for its caller for ever.
    const running = unfinished.filter(({ kind }) => kind !== null).map(({ scope }) => world.orderOf(scope))
    const inOutage = ({ shape }: Order) => shape === 'outage'
    if (!listed.some(inOutage)) running.find(inOutage)?.faults.add('its outage is not listed')
    return [...listed, ...running]
  }

  /** The lists are at their longest now, and the operator has not yet closed an entry. */
  async #afterStorm(shop: Shop): Promise<void> {
    const { orders } = this.#world
    if (this.#world.plan.isEncrypted) await this.#searchCards(orders, 'not encrypted')
    for (const order of orders) {
      if (order.has('erased')) await erase(shop, order)
      else if (order.pick('reads its outcome', [true, false])) await readOutcome(shop, order)
    }
  }

  async #weeksLater(shop: Shop, ended: readonly Order[]): Promise<void> {
    await shop.once.admin.purge()
    const erased = ended.filter((order) => order.has('erased'))
    for (const order of erased) if (!(await erase(shop, order))) order.faults.add('cannot be erased')
    await this.#searchCards(erased, 'not erased')
    for (const shape of this.#world.plan.isShort ? (['shortSaga'] as const) : (['plain', 'saga'] as const)) {
      const known = ended.filter((order) => order.shape === shape)
      const jobs = [...known, new Order(0, `new-${shape}`, shape)].map((order) => order.job())
      const started = await shop.kinds[shape].startMany(jobs).then((counts) => counts.started, String)
      if (started !== 1) known[0]?.faults.add(`a repeated sweep of its kind with one new order started: ${started}`)
    }
    for (const order of ended) if (order.outcome !== undefined) await readOutcome(shop, order)
  }

  async #searchCards(orders: readonly Order[], fault: string): Promise<void> {
    const cells = await this.#world.place.cellsWith('card-of-order')
    for (const order of orders) {
      const forms = formsOf(order.card)
      const cell = cells.find(({ value }) => forms.some((form) => value.includes(form)))
      if (cell !== undefined) order.faults.add(`${fault}: ${cell.column}`)
    }
  }

  async #inProcess<T>(host: 0 | 1, use: (shop: Shop) => Promise<T>): Promise<T> {
    const release = host === 1 ? this.#world.plan.beside : undefined
    const encryption = this.#world.plan.isEncrypted ? KEYS : undefined
    const once = (release?.createOnce ?? createOnce)({
      store: this.#stores[host],
      encryption,
      quiet: true,
      purge: false,
    })
    try {
      return await use(openShop(this.#world, this.#crashes, once))
    } finally {
      await once.close()
    }
  }
}

async function work(shops: readonly (Shop & { readonly more: Kinds })[]): Promise<void> {
  const workers = shops.map(({ once, kinds, more }) =>
    once.worker({ kinds: [...Object.values(kinds), ...more], concurrency: 4, stopTimeoutMs: LONG_MS }),
  )
  await Promise.all(workers.map((worker) => worker.start()))
  for (const worker of workers) await worker.drain({ timeoutMs: LONG_MS })
  await Promise.all(workers.map((worker) => worker.stop()))
}

/** A schedule keeps its position as text, which `advance` does not move. So it reads the time of the round. */
function tickEachRound({ progress }: Store<unknown>, world: World): void {
  const read = progress.read.bind(progress)
  const firstMs = Math.ceil(Date.now() / ROUND_MS) * ROUND_MS + 1
  progress.read = async (id) => ({ ...(await read(id)), nowMs: firstMs + world.round * ROUND_MS })
}
