/** A customer never gets a thrown redirect whose writes were rolled back. The values are those that the frameworks throw. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { guardedSql, postgresJs } from '../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { createOnce, type LiveWorkContext } from '../../src/index.ts'
import { DRIVERS } from '../support/postgres-js.ts'
import { insertOrder, openOrdersDatabase } from '../support/scenes/orders-database.ts'

type Tx = Parameters<typeof insertOrder>[0]

/** The types of Drizzle need skipLibCheck. */
const DRIZZLE = 'drizzle-orm/node-postgres'
const { drizzle } = await import(DRIZZLE)

const db = await openOrdersDatabase()
afterAll(() => db.close())
const warned: string[] = []
const once = db.once({}, {}, { onEvent: ({ code }) => warned.push(code) })
const mail = once.define('mail', { handler: () => {} })

const ofNext = (digest: string) => Object.assign(new Error(digest.split(';')[0]), { digest })
const redirect = (status: number, headers = { location: '/thanks' }) => new Response(null, { status, headers })
const NEXT = ofNext('NEXT_REDIRECT;replace;/thanks;307;')
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })

/** Sends one request twice to a route that inserts an order and then throws. */
async function postTwice(thrown: () => unknown, mode?: 'run') {
  const key = randomUUID()
  const route = idempotency(once, { scope: () => 'shop', operation: `POST /${key}`, mode }, async (_, context) => {
    if (mode === 'run') await context.op.transaction('order', async ({ tx }) => void (await insertOrder(tx, key)))
    else await insertOrder(context.tx, key)
    throw thrown()
  })
  const post = () =>
    route(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': key } })).then(
      ({ status, headers }) => `${status} ${headers.get('location')}`,
      (error: unknown) => error,
    )
  return { answers: [await post(), await post()], orders: await db.count(key) }
}

describe('a guarded route', () => {
  test.for<[string, () => unknown, string]>([
    ['Next.js', () => NEXT, '307 /thanks'],
    ['Next.js with a semicolon and an umlaut', () => ofNext('NEXT_REDIRECT;push;/für;1;308;'), '308 /f%C3%BCr;1'],
    ['Next.js 13', () => ofNext('NEXT_REDIRECT;replace;/thanks;false'), '307 /thanks'],
    ['React Router', () => redirect(302), '302 /thanks'],
    ['React Router, with data', () => Response.json({}, { status: 201 }), '201 null'],
    ['TanStack Start', () => Object.assign(redirect(307), { options: {} }), '307 /thanks'],
    ['SvelteKit', () => ({ status: 303, location: '/thanks' }), '303 /thanks'],
  ])('commits and replays what %s throws', async ([, thrown, answer]) => {
    for (const mode of [undefined, 'run'] as const)
      expect(await postTwice(thrown, mode)).toEqual({ answers: [answer, answer], orders: 1 })
  })

  test.for<[string, unknown]>([
    ['notFound()', ofNext('NEXT_HTTP_ERROR_FALLBACK;404')],
    ['a 4xx', new Response(null, { status: 422 })],
    ['the response of another server', Object.defineProperty(redirect(302), 'url', { value: 'http://127.0.0.1/pay' })],
    ['the error of an HTTP client', Object.assign(new Error('moved'), { status: 302, location: '/pay' })],
  ])('rolls back after %s, and passes it on', async ([, thrown]) => {
    expect(await postTwice(() => thrown)).toEqual({ answers: [thrown, thrown], orders: 0 })
  })

  test('rolls back after a redirect without an address, and names the cure', async () => {
    const { answers, orders } = await postTwice(() =>
      Object.assign(new Response(null, { status: 307 }), { options: { to: '/' } }),
    )
    expect([String(answers[0]), orders]).toEqual([expect.stringContaining('redirect({ href })'), 0])
  })
})

describe.for<[string, (work: (context: LiveWorkContext<Tx>) => Promise<null>) => Promise<unknown>]>([
  ['once.transaction', (work) => once.transaction(operation(), work)],
  ['a step', (work) => once.run(operation(), (op) => op.transaction('order', work))],
])('%s', ([, run]) => {
  test.for<[string, (context: LiveWorkContext<Tx>) => Promise<unknown>]>([
    ['a row', ({ tx }) => insertOrder(tx, 'lost')],
    ['an event', ({ outbox }) => outbox.add({ topic: 'ordered', payload: null })],
    ['a job', () => mail.start(operation())],
  ])('throws an error in place of a redirect after %s', async ([, write]) => {
    const error = await run((context) => write(context).then(() => Promise.reject(NEXT))).catch((thrown) => thrown)
    expect([String(error), Object(error).cause]).toEqual([
      expect.stringContaining('call redirect() after the transaction'),
      undefined,
    ])
    expect(await db.count('lost')).toBe(0)
  })

  test('passes a redirect on after a read, as for a customer who must sign in', async () => {
    await expect(run(({ tx }) => tx.query('select from orders').then(() => Promise.reject(NEXT)))).rejects.toBe(NEXT)
  })
})

describe('a redirect inside a transaction of the application', () => {
  const pool = guardedPool(new pg.Pool({ connectionString: db.url }))
  const sql = guardedSql(DRIVERS[3](db.url))
  afterAll(() => Promise.all([pool.end(), sql.end()]))
  const orm = drizzle(pool)
  const redirectNow = () => {
    throw ofNext('NEXT_REDIRECT;replace;/thanks;307;')
  }
  const INSERT = "insert into orders (ref) values ('inner')"
  const withDrizzle = (end: () => never) =>
    orm.transaction(async (tx: { execute(text: string): Promise<unknown> }) => {
      await tx.execute(INSERT)
      end()
    })
  const withSql = (end: () => never) => sql.begin((own) => own.unsafe(INSERT).then(end))
  const soldOut = () => {
    throw new Error('sold out')
  }

  const byHand = async (end: (client: pg.PoolClient) => unknown) => {
    const client = await pool.connect()
    try {
      await client.query('begin')
      await client.query(INSERT)
      await end(client)
    } finally {
      await client.query('rollback')
      client.release()
    }
  }
  const failInDatabase = (first = INSERT) =>
    orm.transaction(async (tx: { execute(text: string): Promise<unknown> }) => {
      await tx.execute(first)
      await tx.execute('insert into orders (ref) values (1 / 0)')
    })
  /** Catches what the savepoint throws, commits, and then redirects. */
  const afterSavepoint = async (statement: string) => {
    await orm.transaction((tx: typeof orm) =>
      tx.transaction((inner: typeof orm) => inner.execute(statement).then(redirectNow)).catch(() => {}),
    )
    redirectNow()
  }
  const onTx = async (tx: pg.PoolClient, statements: readonly string[]) => {
    for (const text of statements) await tx.query(text).catch(() => {})
    redirectNow()
  }
  const inSavepoint = (tx: typeof sql, end: () => never) =>
    (tx as unknown as { savepoint: typeof sql.begin }).savepoint((own) => own.unsafe(INSERT).then(end))
  const beforeRollback = async () => {
    const client = await pool.connect()
    await client.query('begin')
    await client.query(INSERT)
    void client
      .query('select 1')
      .then(() => client.query('rollback'))
      .finally(() => client.release())
    redirectNow()
  }
  const FAILING = 'insert into orders (ref) values (1 / 0)'
  const [onPg, onSql] = [postgres(pool), postgresJs(sql)]
  const REFUSED = /after the transaction/

  test.for<[string, Store<unknown>, (tx: never) => Promise<unknown>, RegExp]>([
    ['fails the route with Drizzle', onPg, () => withDrizzle(redirectNow), REFUSED],
    ['fails the route with postgres.js', onSql, () => withSql(redirectNow), REFUSED],
    ['fails the route with BEGIN and ROLLBACK by hand', onPg, () => byHand(redirectNow), REFUSED],
    ['fails it after an earlier failure too', onPg, () => failInDatabase().catch(() => byHand(redirectNow)), REFUSED],
    [
      'looks like one after an error that only the ORM saw',
      onPg,
      () => withDrizzle(soldOut).catch(redirectNow),
      /return a Response/,
    ],
    [
      'fails it after a statement whose error it has caught',
      onPg,
      () => byHand((client) => client.query('select 1 / 0').catch(redirectNow)),
      REFUSED,
    ],
    [
      'fails it although a later transaction has another error',
      onSql,
      () => withSql(redirectNow).catch((thrown: Error) => withSql(soldOut).catch(() => Promise.reject(thrown))),
      REFUSED,
    ],
    [
      'fails it after a savepoint of Drizzle, whose transaction has committed',
      onPg,
      () => afterSavepoint(INSERT),
      REFUSED,
    ],
    ['fails it in a savepoint of tx with postgres.js', onSql, (tx) => inSavepoint(tx, redirectNow), REFUSED],
    [
      'fails it after savepoints of one name on tx',
      onPg,
      (tx) => onTx(tx, ['savepoint a', INSERT, 'savepoint a', 'release a', 'rollback to a']),
      REFUSED,
    ],
    [
      'fails it after savepoints that follow a comment or another statement',
      onPg,
      (tx) => onTx(tx, ['/* coupon */ savepoint "a"', INSERT, 'select 1; -- undo\nrollback to "a"']),
      REFUSED,
    ],
    [
      'fails it after a rollback on tx that it does not await',
      onPg,
      async (tx: pg.PoolClient) => {
        await tx.query('savepoint a')
        await tx.query(INSERT)
        void tx.query('rollback to a')
        redirectNow()
      },
      REFUSED,
    ],
    ['fails it if a parallel transaction rolls back afterwards', onPg, beforeRollback, REFUSED],
    ['differs from one after a savepoint whose write has failed', onPg, () => afterSavepoint(FAILING), /^307$/],
    [
      'differs from one after such a savepoint on tx, whose neighbour has written',
      onPg,
      (tx) =>
        onTx(tx, ['savepoint a', "insert into orders (ref) values ('outer')", 'savepoint b', FAILING, 'rollback to b']),
      /^307$/,
    ],
    [
      'differs from one after another error in a savepoint with postgres.js',
      onSql,
      (tx) => inSavepoint(tx, soldOut).catch(redirectNow),
      /^307$/,
    ],
    [
      'differs from one after a first write that has failed',
      onPg,
      () => failInDatabase('select 1').catch(redirectNow),
      /^307$/,
    ],
    ['differs from one after any error with postgres.js', onSql, () => withSql(soldOut).catch(redirectNow), /^307$/],
    ['differs from a returned one', onPg, () => withDrizzle(soldOut).catch(() => redirect(303)), /^303$/],
  ])('%s', async ([, store, handle, answer]) => {
    const own = createOnce({ store, quiet: true })
    const route = idempotency(
      own,
      { scope: () => 'shop', operation: 'POST /' },
      (_, { tx }) => handle(tx as never) as Promise<Response>,
    )
    const request = new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': randomUUID() } })
    expect(
      String(
        await route(request).then(
          ({ status }) => status,
          (error: unknown) => error,
        ),
      ),
    ).toMatch(answer)
    expect(await db.count('inner')).toBe(0)
  })
})

test('once.run keeps its steps after a redirect, and warns', async () => {
  const running = once.run(operation(), async (op) => {
    await op.transaction('order', async ({ tx }) => void (await insertOrder(tx, 'kept')))
    throw NEXT
  })
  await expect(running).rejects.toBe(NEXT)
  expect([await db.count('kept'), warned]).toEqual([1, expect.arrayContaining(['redirect-thrown'])])
})
