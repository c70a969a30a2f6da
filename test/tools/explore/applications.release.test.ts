/** Further clients, libraries and options under `explore`, beside those of ./applications.heavy.test.ts. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import type pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import { freePort } from '../../../tools/services/postgres.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import {
  booked,
  CHARGING,
  chargedOnce,
  failureOf,
  money,
  type Op,
  type Options,
  ORDER,
  ofHandler,
  openShop,
  post,
} from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test.for([
  ['out', '/pay', /^the books after the provider has refused "step"/],
  ['reversal', '/pay', /^the books after the provider has refused "step"/],
  ['in', '/refunds', /^pairs of faults/],
] as const)('the result says what follows from the direction %s', async ([direction, path, first]) => {
  const facts = { amount: 4200, currency: 'EUR', direction }
  const options = ofHandler((op, url) =>
    op.effect('step', {
      request: null,
      facts,
      delivery: 'keyed',
      provider: 'stripeV1',
      call: (_request, { idempotencyKey }) => post(url + path, idempotencyKey),
    }),
  )
  expect((await explore({ ...(options as unknown as Options), strict: false })).leftOut[0]).toMatch(first)
})

test('effects that run side by side, a sleep in the handler and a limit are repeatable', async () => {
  const handler = async (op: Op, url: string) => {
    await new Promise((wake) => setTimeout(wake, 300))
    const calls = await Promise.allSettled(['left', 'right'].map((name) => money(op, name, `${url}/charges`)))
    for (const call of calls) if (call.status === 'rejected') throw call.reason
  }
  const check: Options['check'] = ({ provider, listed, faults }) => {
    for (const job of listed) if (faults.includes('decline')) job.accept()
    return provider.count() === (faults.includes('decline') ? 1 : 2)
  }
  const options = ofHandler(handler, { unordered: true, limit: { perSecond: 1 } })
  expect((await explore({ ...options, check } as unknown as Options)).schedules).toBeGreaterThan(12)
})

test('the clock stands still while a handler waits for input that explore cannot see', async () => {
  const options = ofHandler(async (op, url) => {
    const sinceMs = Date.now()
    await promisify(execFile)(process.execPath, ['--eval', ''])
    expect(Date.now()).toBe(sinceMs)
    await money(op, 'charge', `${url}/charges`)
  })
  await explore({ ...options, only: 'no fault' })
})

test('each schedule begins with the same rows and sequences, also with encryption and the package in `public`', async () => {
  const keys = (byte: number) => ({ current: 'a', keys: { a: new Uint8Array(32).fill(byte) } })
  const options = booked()
  await explore({
    ...options,
    async tables(pool: pg.Pool) {
      await pool.query(options.tables as string)
      await pool.query(`create table rates (id int generated always as identity, rate json, twice int generated always as (id * 2) stored);
        insert into rates (rate) values ('{"b": "it''s", "a": 1}')`)
    },
    app: ({ pool, provider }) =>
      openShop(pool, provider.url, undefined, {
        store: postgres(pool as pg.Pool, { schema: 'public' }),
        encryption: keys(1),
        secrets: keys(2),
      }),
    async check(end) {
      await options.check(end)
      expect(await end.query('insert into rates (rate) values (null) returning id')).toEqual([{ id: 2 }])
      expect(await end.query('select rate::text, twice from rates limit 1')).toEqual([
        { rate: `{"b": "it's", "a": 1}`, twice: 2 },
      ])
    },
    faultsMax: 1,
  })
})

// The types of the libraries do not pass this project's checks.
const { ORMS } = await import(resolve('test/tools/explore/orms.mjs'))

test.for(['Drizzle', 'Prisma'] as const)(
  '%s on a guarded pool writes once inside a step, and twice outside',
  async (orm) => {
    const optionsOf = (isInside: boolean) => ({
      ...CHARGING,
      app({ pool, provider }: Parameters<Options['app']>[0]) {
        const guarded = guardedPool(pool as pg.Pool)
        const sell = ORMS[orm](guarded)
        const once = createOnce<pg.PoolClient>({ store: postgres(guarded) })
        const handler = async (op: Op) => {
          await money(op, 'charge', `${provider.url}/charges`)
          await (isInside ? op.transaction('sell', async () => void (await sell())) : sell())
        }
        const kind = once.define('job', { handler })
        return { once, kinds: [kind], kind }
      },
      check: (async ({ query, provider }) =>
        (await query('select from seats')).length === provider.count()) as Options['check'],
    })
    expect((await explore(optionsOf(true) as unknown as Options)).schedules).toBeGreaterThan(8)
    expect((await failureOf(optionsOf(false))).story).toContain('! the process crashes')
  },
)

test('a start that runs its handler is repeated after each fault, like a request', async () => {
  const start = ({ kind }: ReturnType<typeof CHARGING.app>) => kind.run({ ...ORDER, payload: null })
  const app: typeof CHARGING.app = (given) => ({ ...CHARGING.app(given), kinds: [] })
  expect(
    (await explore({ ...CHARGING, app, start, check: chargedOnce } as unknown as Options)).schedules,
  ).toBeGreaterThan(6)
})

test('a server of the application leaves no dead connection for a later one on its port', async () => {
  const port = await freePort()
  const start = async (app: ReturnType<typeof CHARGING.app>) => {
    const server = createServer((_request, response) => void CHARGING.start(app).then(() => response.end()))
    await once(server.listen(port, '127.0.0.1'), 'listening')
    return await fetch(`http://127.0.0.1:${port}`)
  }
  await explore({ ...CHARGING, start, check: chargedOnce } as unknown as Options)
  const later = await fakeProvider({ port })
  onTestFinished(() => later.stop())
  expect(await post(later.url)).toMatchObject({ id: 'fx_1' })
})

test.skipIf(sharedMongo === undefined)('MongoDB is refused by name', async () => {
  const { db } = await freshDatabase(sharedMongo)
  const app = () => ({ once: createOnce({ store: mongodb(db) }) })
  await expect(explore({ app, start: () => {}, check: () => {} })).rejects.toThrow(/MongoDB .* cannot be explored/)
})
