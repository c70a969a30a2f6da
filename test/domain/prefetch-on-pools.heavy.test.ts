/** Workers and listeners prefetch on the pools that users have: guarded ones, small ones, and PGlite. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { guardedPool, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { type Database, migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { type HeldClock, holdClock } from '../support/held-clock.ts'
import { migratedPglite } from '../support/migrated-pglite.ts'

const NUMBERS = Array.from({ length: 80 }, (_, index) => index)
/** Its first attempt fails after its write. */
const FAILING = 30
/** Its handler stops the worker or the listener. More than 20 handlers have ended before it, so it is prefetched. */
const STOPPING = 50
/** The held clock renews no lease. */
const PATIENT = { leaseMs: 600_000, backoff: { minMs: 1, maxMs: 1 } }
const STOP = { stopTimeoutMs: 60_000 }

interface Part {
  stop(): Promise<void>
}

const onServer = (max: number) => (url: string) => new pg.Pool({ connectionString: url, max })
const embedded = () => migratedPglite({ waitMs: 60_000 })

describe.each([
  { name: 'a guarded pool of 10', open: onServer(10), isGuarded: true, sparesOne: true },
  { name: 'a guarded pool of 3', open: onServer(3), isGuarded: true, sparesOne: true },
  { name: 'a guarded pool of 2', open: onServer(2), isGuarded: true, sparesOne: false },
  { name: 'a pool of 2', open: onServer(2), isGuarded: false, sparesOne: false },
  { name: 'PGlite', open: embedded, isGuarded: true, sparesOne: false },
])('on $name', ({ open, isGuarded, sparesOne }) => {
  let database: Database
  let pool: pg.Pool
  let clock: HeldClock

  beforeAll(async () => {
    database = await migratedDatabase()
    pool = isGuarded ? guardedPool(open(database.url)) : open(database.url)
    await postgres(pool).migrate()
    await pool.query('create table done (seq serial, name text, number integer)')
  })
  beforeEach(() => {
    clock = holdClock()
  })
  afterAll(async () => {
    await pool.end()
    await database.drop()
  })

  function shop() {
    const store = postgres(pool, { acquireTimeoutMs: 60_000, answerTimeoutMs: 60_000 })
    const name = `n${randomUUID()}`
    const attempts = new Map<number, number>()
    const done = async () => {
      const { rows } = await pool.query<{ number: number }>('select number from done where name = $1 order by seq', [
        name,
      ])
      return rows.map(({ number }) => number)
    }
    let part: Part | undefined
    let stopped: Promise<void> | undefined
    onTestFinished(() => part?.stop())
    return {
      store,
      name,
      once: createOnce({ store, quiet: true }),
      /** On a guarded pool the write joins the transaction without its handle. */
      handle: async (tx: pg.PoolClient, number: number, attempt: number) => {
        attempts.set(number, attempt)
        await (isGuarded ? pool : tx).query('insert into done (name, number) values ($1, $2)', [name, number])
        if (number === FAILING && attempt === 1) throw new Error('not yet')
        if (number === STOPPING)
          stopped ??= eventually('it has started', () => part !== undefined).then(() => part?.stop())
      },
      /** Runs a part until its handler stops it, and a second one to the end. Returns the numbers in the order of their writes. */
      runTwice: async (start: () => Promise<Part>) => {
        part = await start()
        await eventually('it is stopped', () => stopped !== undefined)
        await stopped
        // Work that did not go back would wait for the end of its lease.
        part = await start()
        await eventually('all are done', async () => new Set(await done()).size === NUMBERS.length)
        await part.stop()
        expect([...attempts].filter(([, attempt]) => attempt > 1)).toEqual([[FAILING, 2]])
        const numbers = await done()
        expect(numbers.toSorted((one, other) => one - other)).toEqual(NUMBERS)
        return numbers
      },
    }
  }

  test(`each job commits once across a stop, and jobs are ${sparesOne ? '' : 'not '}prefetched`, async () => {
    const { store, name, once, handle, runTwice } = shop()
    const claims = vi.spyOn(store.jobs, 'claimDue')
    const kind = once.define(name, {
      ...PATIENT,
      handler: (op, number: number) => op.transaction('write', ({ tx }) => handle(tx, number, op.attempt)),
    })
    // Jobs of one statement have no order, and the stop must come late.
    for (const payload of NUMBERS) await kind.start({ scope: name, key: `k${payload}`, payload })
    await runTwice(async () => {
      const worker = once.worker({ kinds: [kind], concurrency: 4, ...STOP })
      await worker.start()
      return worker
    })
    expect(claims.mock.settledResults.some(({ type, value }) => type === 'fulfilled' && value.prefetched)).toBe(
      sparesOne,
    )
  })

  test.each(['handle', 'handleBatch'])(
    'I8, I9: %s applies events that are prefetched once and in order',
    async (how) => {
      const { store, name, once, handle, runTwice } = shop()
      const claims = vi.spyOn(store.inbox, 'claimDue')
      const keyOf = (number: number) => (number % 2 === 0 ? `k${number % 3}` : undefined)
      const messages = NUMBERS.map((payload) => ({ topic: name, payload, orderingKey: keyOf(payload) }))
      const common = { ...PATIENT, topics: [name], pollMs: 20, concurrency: 4 }
      const listen = () =>
        once.listen(
          {
            [name]:
              how === 'handle'
                ? { ...common, handle: ({ tx, message }) => handle(tx, message.body as number, message.attempt) }
                : {
                    ...common,
                    batchMax: 5,
                    async handleBatch({ tx, messages: batch }) {
                      for (const { body, attempt } of batch) await handle(tx, body as number, attempt)
                    },
                  },
          },
          STOP,
        )
      await (await listen()).stop()
      await once.transaction({ scope: name, key: 'k', payload: null }, ({ outbox }) => outbox.add(messages))
      const numbers = await runTwice(listen)
      for (const key of ['k0', 'k1', 'k2']) {
        const ofKey = (number: number) => keyOf(number) === key
        expect(numbers.filter(ofKey)).toEqual(NUMBERS.filter(ofKey))
      }
      const claimed = claims.mock.settledResults.flatMap(({ type, value }) =>
        type === 'fulfilled' ? value.claimed : [],
      )
      expect(claimed.some(({ claim }) => claim.uncounted)).toBe(true)
    },
  )

  if (!sparesOne) return

  test('jobs go back while their neighbours hold or await every connection', async () => {
    const { name, once } = shop()
    const watcher = new pg.Client(database.url)
    await watcher.connect()
    onTestFinished(() => watcher.end())
    const { promise: blocked, resolve: unblock } = Promise.withResolvers<void>()
    let blockers = 0
    const kind = once.define(name, {
      ...PATIENT,
      async handler(op, blocks: boolean) {
        if (!blocks) return
        blockers += 1
        await op.transaction('wait', () => blocked)
      },
    })
    for (const index of NUMBERS) await kind.start({ scope: name, key: `k${index}`, payload: index >= STOPPING })
    const worker = once.worker({ kinds: [kind], concurrency: 12, ...STOP })
    onTestFinished(() => {
      unblock()
      return worker.stop()
    })
    await worker.start()
    await eventually('all slots are held', () => blockers === 12)
    const count = async (where: string) =>
      (await watcher.query(`select from effectively_once.operation where kind = $1 and ${where}`, [name])).rowCount
    const waiting = NUMBERS.length - STOPPING - blockers
    expect(await count('fence = 0'), 'all are claimed').toBe(0)
    clock.advance(1_000)
    await eventually('the others are back', async () => (await count('fence = 0 and claims = 0')) === waiting)
    unblock()
    await worker.drain()
    expect(await count("state = 'succeeded' and fence = 1")).toBe(NUMBERS.length)
  })
})
