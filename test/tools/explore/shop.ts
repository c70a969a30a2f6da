/** A seat shop with two jobs, each right unless it is given one mistake. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import {
  createOnce,
  type LiveKind,
  type LiveOnce,
  type LiveOp,
  type OnceOptions,
  rejected,
} from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import type { ExploredEnd, ExploreOptions } from '../../../tools/explore/options.ts'
import { ExploreFailed, type ExploreFailure, type ExploreResult } from '../../../tools/explore/result.ts'
import { type FakeProvider, fakeProvider } from '../../../tools/testing/provider/index.ts'

export type Op = LiveOp<pg.PoolClient>
export type Mistake =
  | 'a charge outside of op.effect'
  | 'a step name from the clock'
  | 'a decision by a read outside a step'
  | 'a write outside a step'
  | 'no refund'
  | 'a last step that is not undone'
  | 'a refund without its key'
  | 'a swallowed refusal of the refund'
  | 'a late signal that is ignored'
  | 'the id of the event in the signal'
  | 'no refund after the wait'

type Job = LiveKind<pg.PoolClient, unknown, unknown>
interface App {
  readonly once: LiveOnce<pg.PoolClient>
  readonly kinds: readonly Job[]
}

export interface Shop extends App {
  readonly booking: Job
  readonly waiting: Job
  readonly delivering: Job
  readonly onPaid: () => Promise<string>
}

interface OneJob extends ExploreOptions<App & { readonly kind: Job }, FakeProvider> {
  readonly app: (given: { pool: pg.Pool; provider: FakeProvider }) => App & { readonly kind: Job }
  readonly start: (app: { readonly kind: Job }) => Promise<unknown>
}

export const ORDER = { scope: 'orders', key: 'order-7' }
export const TABLES = 'create table seats (state text); create table tickets (id serial primary key)'

export async function post(url: string, key?: string): Promise<unknown> {
  const headers = key === undefined ? {} : { 'idempotency-key': key }
  const response = await fetch(url, { method: 'POST', headers, body: '{"amount":4200}' })
  return response.ok ? await response.json() : response
}

export function money(op: Op, name: string, url: string, sendsKey = true): Promise<unknown> {
  return op.effect(name, {
    request: null,
    facts: { amount: 4200, currency: 'EUR', direction: name.includes('refund') ? 'refund' : 'in' },
    delivery: 'keyed',
    provider: 'stripeV1',
    call: (_request, { idempotencyKey }) => post(url, sendsKey ? idempotencyKey : undefined),
  })
}

export const write = (op: Op, name: string, sql: string): Promise<void> =>
  op.transaction(name, async ({ tx }) => void (await tx.query(sql)))

export function openShop(
  pool: pg.Pool,
  url: string,
  mistake?: Mistake,
  options: Partial<OnceOptions<pg.PoolClient>> = {},
): Shop {
  const once = createOnce<pg.PoolClient>({ store: postgres(pool), ...options })

  async function hold(op: Op) {
    await write(op, 'hold', `insert into seats values ('held')`)
    op.onRejected('release', () => write(op, 'release', 'delete from seats'))
  }

  async function sell(op: Op) {
    await write(op, 'sell', `update seats set state = 'sold'`)
    if (mistake === 'a write outside a step') await pool.query('insert into tickets default values')
    else await write(op, 'ticket', 'insert into tickets default values')
    if (mistake !== 'a last step that is not undone')
      op.onRejected('void', () => write(op, 'void', 'delete from tickets'))
  }

  const booking = once.define('book', {
    async handler(op: Op) {
      const looks = mistake === 'a decision by a read outside a step'
      if (looks && (await pool.query('select from seats')).rowCount === 1) return rejected('SOLD_OUT')
      await hold(op)
      if (mistake !== 'a charge outside of op.effect') {
        await money(op, mistake === 'a step name from the clock' ? `charge-${Date.now()}` : 'charge', `${url}/charges`)
      } else if ((await post(`${url}/charges`)) instanceof Response) return rejected('DECLINED')
      const refund = () => money(op, 'refund', `${url}/refunds`, mistake !== 'a refund without its key')
      if (mistake !== 'no refund') op.onRejected('refund', refund)
      return await sell(op)
    },
  })

  const refund = once.define('refund', {
    async handler(op: Op) {
      const refunded = money(op, 'refund', `${url}/refunds`)
      await (mistake === 'a swallowed refusal of the refund' ? refunded.catch(() => {}) : refunded)
    },
  })
  const startRefund = () => refund.start({ ...ORDER, scope: 'refunds', payload: null })

  const waiting = once.define('wait', {
    async handler(op: Op) {
      await hold(op)
      if ((await op.waitFor('paid', { timeoutMs: 900_000 })).timedOut) return rejected('UNPAID')
      if (mistake !== 'no refund after the wait') op.onRejected('refund', () => op.transaction('refund', startRefund))
      return await sell(op)
    },
  })

  async function onPaid() {
    const answer = await waiting.signal(
      ORDER,
      'paid',
      mistake === 'the id of the event in the signal' ? randomUUID() : 'paid',
    )
    if (mistake !== 'a late signal that is ignored' && ['timedOut', 'ended', 'other'].includes(answer))
      await startRefund()
    return answer
  }

  const unused = once.defineRefund('unused', {
    handler: (op: Op) => money(op, 'refund', `${url}/refunds`),
  })
  const delivering = once.define('deliver', {
    whenUnused: { paid: unused },
    async handler(op: Op) {
      await hold(op)
      return (await op.waitFor('paid', { timeoutMs: 900_000 })).timedOut ? rejected('UNPAID') : await sell(op)
    },
  })

  return { once, kinds: [booking, waiting, refund, unused, delivering], booking, waiting, delivering, onPaid }
}

export type Options = ExploreOptions<Shop, FakeProvider>

/** The shop keeps one payment for a sold seat with one ticket, or has none of them. */
export async function books({
  query,
  provider,
}: Pick<ExploredEnd<unknown, FakeProvider>, 'query' | 'provider'>): Promise<void> {
  const calls = (path: string) => provider.effects().filter((effect) => effect.path === path).length
  const seats = (await query('select state from seats')).map(({ state }) => state).join() || 'none'
  const seen = `${calls('/charges') - calls('/refunds')} kept, seat ${seats}, ${(await query('select from tickets')).length} tickets`
  if (seen !== '1 kept, seat sold, 1 tickets' && seen !== '0 kept, seat none, 0 tickets') throw new Error(seen)
}

export const booked = (mistake?: Mistake): Options => ({
  tables: TABLES,
  provider: () => fakeProvider(),
  app: ({ pool, provider }) => openShop(pool, provider.url, mistake),
  start: ({ booking }) => booking.start({ ...ORDER, payload: null }),
  possible: { cancel: ({ booking }) => booking.cancel(ORDER) },
  check: books,
})

export const waited = (mistake?: Mistake): Options => ({
  ...booked(mistake),
  start: ({ waiting }) => waiting.start({ ...ORDER, payload: null }),
  possible: { cancel: ({ waiting }) => waiting.cancel(ORDER) },
  expected: { paid: ({ onPaid }, { url }) => post(`${url}/charges`, 'customer').then(onPaid) },
})

/** The waiting job with `whenUnused`. */
export const delivered = (): Options => ({
  ...waited(),
  start: ({ delivering }) => delivering.start({ ...ORDER, payload: null }),
  possible: { cancel: ({ delivering }) => delivering.cancel(ORDER) },
  expected: {
    paid: ({ delivering }, { url }) =>
      post(`${url}/charges`, 'customer').then(() => delivering.deliver(ORDER, 'paid', 'A')),
  },
})

/** Options for one job with this handler, whose check passes. */
export function ofHandler(
  handler: (op: Op, url: string, pool: pg.Pool) => Promise<unknown>,
  options: object = {},
): OneJob {
  const app = ({ pool, provider }: { pool: pg.Pool; provider: FakeProvider }) => {
    const once = createOnce<pg.PoolClient>({ store: postgres(pool) })
    const kind = once.define('job', { ...options, handler: (op: Op) => handler(op, provider.url, pool) })
    return { once, kinds: [kind], kind }
  }
  const start: OneJob['start'] = ({ kind }) => kind.start({ ...ORDER, payload: null })
  return { tables: TABLES, provider: () => fakeProvider(), app, start, check: () => {}, faultsMax: 1 }
}

export const CHARGING: OneJob = ofHandler((op, url) => money(op, 'charge', `${url}/charges`))
export const chargedOnce: Options['check'] = ({ provider, faults }) =>
  provider.count() === (faults[0] === 'decline' ? 0 : 1)

export const charge = (op: Op, url: string, request: unknown = null): Promise<unknown> =>
  op.effect('charge', { request, delivery: 'keyed', call: (_, { idempotencyKey }) => post(url, idempotencyKey) })

/** A handler with a call outside of an effect. */
export async function searching(op: Op, url: string): Promise<void> {
  await fetch(`${url}/search`, { method: 'POST' }).catch(() => {})
  await write(op, 'sell', `insert into seats values ('sold')`)
}

export const faultsIn = (story: readonly string[]): string => story.filter((line) => line.startsWith('!')).join('\n')

/** The result of an exploration that must fail, with its first failure and the message of its error. */
export async function failureOf(options: object): Promise<ExploreResult & ExploreFailure & { message: string }> {
  const ended: ExploreResult | Error = await explore(options as Options).catch((error) => error)
  if (!(ended instanceof ExploreFailed)) throw ended instanceof Error ? ended : new Error('the exploration has passed')
  const { problem = '', story = [], only, place } = ended.result.failures[0] ?? {}
  return { ...ended.result, problem, story, only, place, message: ended.message }
}
