/** How a guarded transaction uses its pool, and how it reacts if the pool or a connection fails. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import {
  insertOrder,
  type OrdersDatabase,
  openOrdersDatabase,
  POOLS,
  spoil,
  until,
} from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase

beforeAll(async () => {
  db = await openOrdersDatabase()
})

afterAll(() => db.close())

const scope = ['acme', 'orders.create']

describe.each(POOLS)('%s pool', (name, config) => {
  const key = (text: string): string => `${name}-${text}`

  test('B105, I1: a BEGIN that fails lets nothing of the work commit by itself, and the pool stays usable', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 2, ...config })
    const begins = spoil(pool, 'begin deferrable', 10)
    const once = createOnce({ store: postgres(pool) })
    const ref = key('begin')
    const run = () =>
      once.transaction({ scope, key: ref, payload: null }, ({ tx }) => insertOrder(tx, ref).then(() => 1))
    for (let n = 0; n < 10; n++) {
      const error: unknown = await run().then(
        () => undefined,
        (thrown: unknown) => thrown,
      )
      expect(error).toMatchObject({ code: expect.stringMatching(/^(42601|STORE_UNAVAILABLE)$/) })
      if (begins.left === 0) break
    }
    begins.left = 0
    expect(await db.count(ref)).toBe(0)
    expect((await run()).replayed).toBe(false)
    expect(await db.count(ref)).toBe(1)
    expect(pool.totalCount).toBeLessThanOrEqual(2)
    await pool.end()
  })

  test('B105: a failing ROLLBACK destroys its client, the first error surfaces, no caller inherits a transaction', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 2, ...config })
    const rollbacks = spoil(pool, 'rollback', 10)
    const once = createOnce({ store: postgres(pool) })
    for (let n = 0; n < 10; n++) {
      const boom = new Error(`boom ${n}`)
      const run = once.transaction({ scope, key: key(`rb-${n}`), payload: null }, async ({ tx }) => {
        await insertOrder(tx, key('rollback'))
        throw boom
      })
      await expect(run).rejects.toBe(boom)
    }
    expect(rollbacks.left).toBe(0)
    expect(await db.count(key('rollback'))).toBe(0)
    const clients = await Promise.all([pool.connect(), pool.connect()])
    for (const client of clients) {
      const { rows } = await client.query('select pg_current_xact_id_if_assigned() as xid')
      expect(rows[0].xid).toBeNull()
      client.release()
    }
    await pool.end()
  })

  test('B105, I1: statements sent with the first one commit nothing by themselves when BEGIN fails', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
    pool.on('error', () => {})
    const begins = spoil(pool, 'begin deferrable', 1)
    const once = createOnce({ store: postgres(pool) })
    const ref = key('beside')
    const run = once.transaction({ scope, key: ref, payload: null }, async ({ tx }) => {
      await Promise.allSettled([
        insertOrder(tx, ref),
        insertOrder(tx, ref),
        tx.query(`insert into orders (ref) values ('${ref}')`),
      ])
      await insertOrder(tx, ref)
    })
    await expect(run).rejects.toThrow()
    expect(begins.left).toBe(0)
    expect(await db.count(ref)).toBe(0)
    await pool.end()
  })

  test('a first statement may take longer than our own answers may, and so may a statement sent with it', async () => {
    const once = db.once({ max: 1, ...config }, { answerTimeoutMs: 500 })
    const outcome = await once.transaction({ scope, key: key('slow'), payload: null }, async (work) => {
      const { tx } = work
      const slow = tx.query('select pg_sleep($1)::text as slept', [0.7])
      const beside = tx.query('select $1::int as n', [2])
      const time = work.now()
      return [(await slow).rows.length, (await beside).rows[0].n, (await time) instanceof Date]
    })
    expect(outcome.value).toEqual([1, 2, true])
  })

  test('B107: with a pool of one, ten operations at once all finish', async () => {
    const once = db.once({ max: 1, ...config })
    const refs = Array.from({ length: 10 }, (_, n) => key(`one-${n}`))
    const outcomes = await Promise.all(
      refs.map((ref) =>
        once.transaction({ scope, key: ref, payload: null }, ({ tx }) => insertOrder(tx, ref).then(() => ref)),
      ),
    )
    expect(outcomes.map((outcome) => outcome.value)).toEqual(refs)
    for (const ref of refs) expect(await db.count(ref)).toBe(1)
  })

  test('B107: a work that asks its pool of one for a second connection ends within timeoutMs and says so', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
    const once = createOnce({ store: postgres(pool, { acquireTimeoutMs: 300 }) })
    const second = { error: undefined as unknown }
    await expect(
      once.transaction(
        { scope, key: key('second'), payload: null },
        async ({ tx }) => {
          await insertOrder(tx, key('second'))
          await pool.query('select 1').catch((error: unknown) => {
            second.error = error
          })
          return 1
        },
        { timeoutMs: 400 },
      ),
    ).rejects.toMatchObject({ code: 'TOO_BUSY', retryable: true })
    expect(await db.count(key('second'))).toBe(0)
    // Meanwhile other callers learn within acquireTimeoutMs that the pool is taken.
    const holding = once.transaction({ scope, key: key('holding'), payload: null }, async ({ tx }) => {
      await insertOrder(tx, key('holding'))
      await expect(queued).rejects.toMatchObject({ code: 'TOO_BUSY' })
      return 1
    })
    const queued = once.transaction({ scope, key: key('queued'), payload: null }, () => 1)
    await holding
    expect((await once.transaction({ scope, key: key('queued'), payload: null }, () => 1)).replayed).toBe(false)
    await pool.end()
  })

  test.concurrent('timeoutMs: a work that never ends is rolled back, its connection is cut and its key is free', async () => {
    const once = db.once(config)
    const ref = key('never')
    const aborted: unknown[] = []
    await expect(
      once.transaction(
        { scope, key: ref, payload: null },
        async ({ tx, signal }) => {
          signal.addEventListener('abort', () => aborted.push(signal.reason))
          await insertOrder(tx, ref)
          return await new Promise<number>(() => {})
        },
        { timeoutMs: 300 },
      ),
    ).rejects.toMatchObject({ code: 'TOO_BUSY' })
    expect(aborted).toHaveLength(1)
    const again = await once.transaction({ scope, key: ref, payload: null }, () => 'free', { whenInProgress: 'wait' })
    expect(again).toMatchObject({ value: 'free', replayed: false })
    expect(await db.count(ref)).toBe(0)
  })

  test.concurrent.each([
    ['alone', 'select pg_sleep(600)', undefined],
    ['prefixed', 'select pg_sleep(600 * $1)', [1]],
  ])(
    'timeoutMs: a statement that never ends (%s) is ended once, by the server too, and frees the key',
    async (how, text, values) => {
      const ref = key(`sleep-${how}`)
      const once = db.once({ ...config, application_name: ref })
      let runs = 0
      const work = ({ tx }: { tx: pg.PoolClient }) => {
        runs += 1
        return tx.query(text, values).then(() => 1)
      }
      await expect(
        once.transaction({ scope, key: ref, payload: null }, work, { timeoutMs: 500 }),
      ).rejects.toMatchObject({ code: expect.stringMatching(/^(TOO_BUSY|57014)$/) })
      expect(runs).toBe(1)
      const again = await once.transaction({ scope, key: ref, payload: null }, () => 'free', {
        whenInProgress: 'wait',
        waitMs: 20_000,
      })
      expect(again.value).toBe('free')
      // A backend gives up its locks a moment before it leaves this view.
      const sleeping = `select from pg_stat_activity where query like '%pg_sleep(600%' and application_name = $1`
      await until(async () => (await db.admin.query(sleeping, [ref])).rowCount === 0)
    },
  )

  test.concurrent('a shorter limit of the application on its transaction fails once, with the error of the server', async () => {
    const { rows } = await db.admin.query("select current_setting('transaction_timeout', true) is not null as known")
    const limit = rows[0].known === true ? 'transaction_timeout' : 'statement_timeout'
    let runs = 0
    const work = async ({ tx }: { tx: pg.PoolClient }) => {
      runs += 1
      await tx.query('select pg_sleep(600)')
      return 1
    }
    const once = db.once({ ...config, options: `-c ${limit}=200` })
    await expect(once.transaction({ scope, key: key('own-limit'), payload: null }, work)).rejects.toMatchObject({
      code: limit === 'transaction_timeout' ? '25P04' : '57014',
    })
    expect(runs).toBe(1)
  })

  test('timeoutMs: an error after the deadline counts as a time-out', async () => {
    const failure = new Error('the connection is gone')
    const work = () => {
      const until = performance.now() + 150
      while (performance.now() < until);
      throw failure
    }
    await expect(
      db.once(config).transaction({ scope, key: key('late'), payload: null }, work, { timeoutMs: 100 }),
    ).rejects.toMatchObject({ code: 'TOO_BUSY', cause: failure })
  })

  test('a shorter statement_timeout of the application stays', async () => {
    const once = db.once({ ...config, statement_timeout: 7_000 })
    const outcome = await once.transaction({ scope, key: key('shorter'), payload: null }, ({ tx }) =>
      tx.query('show statement_timeout').then(({ rows }) => rows[0].statement_timeout as string),
    )
    expect(outcome.value).toBe('7s')
    const { rows } = await db.admin.query('show statement_timeout')
    expect(rows[0].statement_timeout).toBe('0')
  })

  test('R13: a lost connection of something else is an error of the work, thrown once and unchanged', async () => {
    const once = db.once(config)
    let runs = 0
    const refused = Object.assign(new Error('connect ECONNREFUSED 127.0.0.1:6379'), { code: 'ECONNREFUSED' })
    await expect(
      once.transaction({ scope, key: key('redis'), payload: null }, async ({ tx }) => {
        runs += 1
        await insertOrder(tx, key('redis'))
        throw refused
      }),
    ).rejects.toBe(refused)
    expect(runs).toBe(1)
    expect(await db.count(key('redis'))).toBe(0)
  })

  test('SC1: a hot key with 1,000 waiters runs once, and waiters hold no connection', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 3, ...config })
    const once = createOnce({ store: postgres(pool) })
    const ref = key('hot')
    let runs = 0
    let mostHeld = 0
    const outcomes = await Promise.all(
      Array.from({ length: 1_000 }, () =>
        once.transaction(
          { scope, key: ref, payload: 1 },
          async ({ tx }) => {
            runs += 1
            await insertOrder(tx, ref)
            mostHeld = Math.max(mostHeld, pool.totalCount - pool.idleCount + pool.waitingCount)
            return runs
          },
          { whenInProgress: 'wait' },
        ),
      ),
    )
    expect(runs).toBe(1)
    expect(mostHeld).toBe(1)
    expect(outcomes.filter((outcome) => !outcome.replayed)).toHaveLength(1)
    expect(await db.count(ref)).toBe(1)
    await pool.end()
  })

  test('a pool that hands out a client inside a forgotten transaction does not get our work mixed into it', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
    const leaked = await pool.connect()
    await leaked.query('begin')
    await insertOrder(leaked, key('leaked'))
    leaked.release()
    const once = createOnce({ store: postgres(pool) })
    const run = () =>
      once.transaction({ scope, key: key('after-leak'), payload: null }, ({ tx }) =>
        insertOrder(tx, key('after-leak')).then(() => 1),
      )
    await expect(run()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
    expect((await run()).replayed).toBe(false)
    expect(await db.count(key('leaked'))).toBe(0)
    expect(await db.count(key('after-leak'))).toBe(1)
    await pool.end()
  })
})

test('TOO_BUSY: callers above transactionsMax wait in order and fail after acquireTimeoutMs', async () => {
  const once = db.once({ max: 5 }, { transactionsMax: 1, acquireTimeoutMs: 200 })
  const { promise: held, resolve: free } = Promise.withResolvers<void>()
  const first = once.transaction({ scope, key: 'limit-1', payload: null }, async ({ tx }) => {
    await insertOrder(tx, 'limit')
    await held
    return 1
  })
  await expect(once.transaction({ scope, key: 'limit-2', payload: null }, () => 1)).rejects.toMatchObject({
    code: 'TOO_BUSY',
    status: 503,
    retryAfterMs: 1_000,
  })
  free()
  expect((await first).value).toBe(1)
  expect((await once.transaction({ scope, key: 'limit-2', payload: null }, () => 1)).replayed).toBe(false)
})

test('TOO_BUSY: a pool that gives up earlier than we do bounds the wait in front of it too', async () => {
  const pool = new pg.Pool({ connectionString: db.url, max: 2, connectionTimeoutMillis: 300 })
  const once = createOnce({ store: postgres(pool) })
  const holding = once.transaction({ scope, key: 'wait-limit-1', payload: null }, async () => {
    await expect(queued).rejects.toThrow('All 1 transactions (transactionsMax) were busy for 300 ms (acquireTimeoutMs)')
    return 1
  })
  const queued = once.transaction({ scope, key: 'wait-limit-2', payload: null }, () => 1)
  expect((await holding).value).toBe(1)
  await pool.end()
})

test('signal: aborting ends the waiting of a loser and never the work of the owner', async () => {
  const once = db.once()
  const controller = new AbortController()
  const { promise: held, resolve: free } = Promise.withResolvers<void>()
  let holdsKey = false
  const run = (signal?: AbortSignal) =>
    once.transaction(
      { scope, key: 'signal', payload: null },
      async ({ tx }) => {
        await insertOrder(tx, 'signal')
        holdsKey = true
        await held
        return 'done'
      },
      { whenInProgress: 'wait', signal },
    )
  const owner = run(controller.signal)
  const loser = run(controller.signal)
  await until(async () => holdsKey)
  const elsewhere = db.once().transaction({ scope, key: 'signal', payload: null }, () => 'never', {
    whenInProgress: 'wait',
    waitMs: 60_000,
    signal: controller.signal,
  })
  controller.abort()
  await expect(loser).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  await expect(elsewhere).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  free()
  expect((await owner).value).toBe('done')
  expect(await db.count('signal')).toBe(1)
})

test('SC10: a waiting caller with another payload gets the mismatch while the first still runs', async () => {
  const once = db.once()
  const { promise: held, resolve: free } = Promise.withResolvers<void>()
  const { promise: running, resolve: started } = Promise.withResolvers<void>()
  const owner = once.transaction({ scope, key: 'mismatch', payload: 1 }, async ({ tx }) => {
    await insertOrder(tx, 'mismatch')
    started()
    await held
    return 1
  })
  await running
  await expect(
    once.transaction({ scope, key: 'mismatch', payload: 2 }, ({ tx }) => insertOrder(tx, 'mismatch').then(() => 2), {
      whenInProgress: 'wait',
    }),
  ).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  free()
  await owner
  expect(await db.count('mismatch')).toBe(1)
})

test('a pool that was ended is reported as STORE_UNAVAILABLE', async () => {
  const pool = new pg.Pool({ connectionString: db.url })
  const once = createOnce({ store: postgres(pool) })
  await pool.end()
  await expect(once.transaction({ scope, key: 'ended', payload: null }, () => 1)).rejects.toMatchObject({
    code: 'STORE_UNAVAILABLE',
  })
  await expect(
    once.statement(
      { scope, key: 'ended', payload: null },
      { text: `insert into orders (ref) values ('x') returning 1` },
    ),
  ).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
})
