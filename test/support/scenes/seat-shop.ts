/** The shop of examples/starters/checkout on the built package, with its stand-in for Stripe, its merchant and its customers. */
import { randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Hono } from 'hono'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { type Intent, StandIn } from '../../../examples/starters/checkout/stand-in.ts'
import type { LiveOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../database.ts'
import { eventually } from '../eventually.ts'
import { advance } from '../tables.ts'

// The types of these files need the build, which the check of the tests does not wait for.
const { openShop } = await import(resolve('examples/starters/checkout/shop.ts'))
const { paymentsAt, standInClient } = await import(resolve('examples/starters/checkout/payments.ts'))

export const MERCHANT_KEY = 'the key of the merchant, for tests'
const WEBHOOK_SECRET = 'whsec_test'

interface Opened {
  readonly once: LiveOnce<unknown>
  readonly app: Hono
  readonly kinds: Parameters<LiveOnce<unknown>['worker']>[0]['kinds']
  readonly refund: { add(payment: { id: string }): Promise<unknown> }
}

export interface Notice {
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: string
}

export class SeatShop {
  readonly standIn: StandIn
  readonly admin: LiveOnce<unknown>['admin']
  readonly merchant: Merchant
  readonly pool: pg.Pool
  readonly #opened: Opened
  readonly #stripe

  /** @param reach - Gives the address by which the shop reaches its database. */
  static async open(reach = (url: string): Promise<string> => Promise.resolve(url)): Promise<SeatShop> {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: await reach(database.url) })
    const standIn = await StandIn.start()
    const merchant = await startMerchant()
    const payments = paymentsAt(standInClient(standIn.url))
    const opened: Opened = await openShop({ pool, payments, webhookSecret: WEBHOOK_SECRET, merchant })
    onTestFinished(async () => {
      await opened.once.close()
      await Promise.all([pool.end(), standIn.stop()])
      await database.drop()
    })
    return new SeatShop(opened, pool, standIn, merchant)
  }

  private constructor(opened: Opened, pool: pg.Pool, standIn: StandIn, merchant: Merchant) {
    this.#opened = opened
    this.#stripe = standInClient(standIn.url)
    this.admin = opened.once.admin
    this.pool = pool
    this.standIn = standIn
    this.merchant = merchant
  }

  /** Starts and stops a second process of the shop, which fails if it has to wait for a lock. */
  async startAnother(): Promise<void> {
    const pool = new pg.Pool({ connectionString: this.pool.options.connectionString, lock_timeout: 1 })
    const settings = {
      pool,
      payments: paymentsAt(this.#stripe),
      webhookSecret: WEBHOOK_SECRET,
      merchant: this.merchant,
    }
    try {
      const { once, kinds }: Opened = await openShop(settings)
      await once.worker({ kinds }).start()
      await once.close()
    } finally {
      await pool.end()
    }
  }

  async order(seat = 'A1', key: string = randomUUID()): Promise<string> {
    const init = { method: 'POST', headers: { 'idempotency-key': key } }
    return (await this.#json<{ order: string }>(`/seats/${seat}/orders`, init)).order
  }

  cancel(order: string): Promise<string> {
    return this.#json(`/orders/${order}`, { method: 'DELETE' })
  }

  read(order: string, query = ''): Promise<{ state: string; clientSecret: string | null }> {
    return this.#json(`/orders/${order}${query}`)
  }

  /** The newest one. After a stored 500 there may be an older one, which no customer is offered. */
  intentOf(order: string): Intent {
    return this.standIn.intents.findLast(({ metadata }) => metadata['seat_order'] === order) as Intent
  }

  async pay(order: string, payment_method = 'pm_card_visa'): Promise<void> {
    await this.#stripe.paymentIntents.confirm(this.intentOf(order).id, { payment_method })
  }

  /** As an operator refunds an order. */
  async refund(order: string): Promise<void> {
    await this.#opened.refund.add({ id: this.intentOf(order).id })
  }

  /** Stripe's SDK signs the events. @returns the status of each delivery. */
  async deliver(events: readonly object[] = this.standIn.events): Promise<number[]> {
    const statuses = []
    for (const payload of events.map((event) => JSON.stringify(event))) {
      const signature = this.#stripe.webhooks.generateTestHeaderString({ payload, secret: WEBHOOK_SECRET })
      const headers = { 'content-type': 'application/json', 'stripe-signature': signature }
      statuses.push(
        (await this.#opened.app.request('/hooks/stripe', { method: 'POST', headers, body: payload })).status,
      )
    }
    return statuses
  }

  /** Moves the clock while no job runs, then works until no job is due. */
  async work(afterMinutes = 0): Promise<void> {
    const { once, kinds } = this.#opened
    const worker = once.worker({ kinds })
    await advance(this.pool, afterMinutes * 60_000)
    await worker.start()
    await worker.drain({ timeoutMs: 60_000 })
    await worker.stop()
  }

  /** Starts a worker that runs only the jobs which are announced to it. */
  async workWithoutPolls(): Promise<void> {
    const { once, kinds } = this.#opened
    await once.worker({ kinds, pollMs: 60_000 }).start()
  }

  /** Lets backoffs pass in steps of a minute. */
  async workUntil(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await eventually(what, () => this.work(1).then(holds))
  }

  /** The order in the shop's table and in the provider's record, and the work that is left for workers or people. */
  async books(order: string): Promise<{ seat: string; money: string; left: unknown[] }> {
    const { id, status } = this.intentOf(order)
    const isRefunded = this.standIn.refunds.some(({ payment_intent }) => payment_intent === id)
    return { seat: (await this.read(order)).state, money: isRefunded ? 'refunded' : status, left: await this.left() }
  }

  async left(): Promise<string[]> {
    const unfinished = await this.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })
    return [
      ...unfinished.map(({ kind, state }) => `${kind} ${state}`),
      ...(await this.admin.unaccounted()).map(({ effect, cause }) => `${effect} ${cause}`),
      ...(await this.admin.refused()).map(({ kind }) => `${kind} refused`),
    ]
  }

  async #json<T>(path: string, init?: RequestInit): Promise<T> {
    return (await (await this.#opened.app.request(path, init)).json()) as T
  }
}

interface Merchant {
  readonly url: string
  readonly secret: string
  readonly notices: Notice[]
  /** The statuses of its next responses. After them it responds with 200. */
  readonly failures: number[]
}

async function startMerchant(): Promise<Merchant> {
  const notices: Notice[] = []
  const failures: number[] = []
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      notices.push({ headers: request.headers, body })
      response.writeHead(failures.shift() ?? 200).end('not JSON')
    })
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, secret: `whsec_${btoa(MERCHANT_KEY)}`, notices, failures }
}
