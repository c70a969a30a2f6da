/** The store's pool without `guardedPool`: in a work it reads, and refuses to write. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { promisify } from 'node:util'
import express from 'express'
import fastify from 'fastify'
import pg from 'pg'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { idempotency, onceOf } from '../../../../../src/adapters/frameworks/express/index.ts'
import { idempotency as hooksOf } from '../../../../../src/adapters/frameworks/fastify/index.ts'
import { guardedPool, outside, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { listen } from '../../../../support/http/adapters/node.ts'
import { send } from '../../../../support/http/client.ts'

/** Drizzle's declarations compile only with `skipLibCheck`, so it is loaded without them. */
const { drizzle } = await import(/* @vite-ignore */ `drizzle-orm${'/node-postgres'}`)
const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
const once = createOnce({ store: postgres(pool), quiet: true })
await pool.query(`create table written (name text);
  create table prices as select 1 as cents;
  create sequence numbers;
  create function place() returns int language sql as $$ insert into written values ('function') returning 1 $$;
  create function price() returns int language sql as $$ select cents from prices $$;
  create procedure place_alone() language plpgsql as $$ begin perform place(); commit; end $$`)
beforeEach(() => pool.query('truncate written'))
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const REFUSED = /tx.*guardedPool.*outside\(\).*NOT_A_TRANSACTION/
const INSERT = "insert into written values ('order')"
const insert = (name: string) => pool.query('insert into written values ($1)', [name])
const written = async () => (await pool.query('select name from written order by 1')).rows.map(({ name }) => name)
const inWork = (work: () => Promise<unknown>) =>
  once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, () => work().then(() => null))

/** The work catches the refusals, and still cannot commit. */
async function inRefusedWork(work: () => Promise<unknown>): Promise<void> {
  let running: Promise<unknown> | undefined
  await expect(inWork(() => (running = work()))).rejects.toThrow(REFUSED)
  await running
}

async function withClient<T>(use: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect()
  return await use(client).finally(() => client.release())
}

const WAYS: Readonly<Record<string, (text: string) => Promise<unknown>>> = {
  pool: (text) => pool.query(text),
  config: (text) => pool.query({ text }),
  callback: (text) => promisify((done) => pool.query(text, done))(),
  client: (text) => withClient((client) => client.query(text)),
  callbacks: (text) =>
    promisify((done: (error: unknown) => void) =>
      pool.connect((_, client, release) =>
        client?.query('select 1', () =>
          client.query(text, (error) => {
            release()
            done(error)
          }),
        ),
      ),
    )(),
  'a transaction that goes on': (text) =>
    withClient(async (client) => {
      await client.query('begin')
      try {
        return await client.query(text)
      } finally {
        await client.query('commit')
      }
    }),
}

test.for([
  INSERT,
  `/* select */ ${INSERT}`,
  `select 1; ${INSERT}`,
  `begin; ${INSERT}; commit`,
  `with made as (${INSERT} returning name) select * from made`,
  'select place()',
  'begin; select "place"(); commit',
  'do $$ begin perform place(); end $$',
  `explain analyze ${INSERT}`,
  'select 1 as n into copied',
])('a write is refused, however it is sent: %s', async (text) => {
  await inRefusedWork(async () => {
    for (const [way, query] of Object.entries(WAYS)) await expect(query(text), way).rejects.toThrow(REFUSED)
  })
  expect(await written()).toEqual([])
})

test.for([
  "select 'insert into written' as update -- delete from written",
  "select price(), to_char(now(), 'YYYY')",
  "select nextval('numbers'), price() from prices for update",
  'with found as (select * from prices for no key update) select abs(cents) from found',
  `explain ${INSERT}`,
  'listen orders; unlisten orders',
  "begin; set local statement_timeout = '5s'; select 1; commit",
])('a read runs, however it is sent: %s', async (text) => {
  await inWork(async () => {
    for (const query of Object.values(WAYS)) await query(text)
  })
})

test('a procedure that commits, a query object and a transaction of Drizzle are refused', async () => {
  await inRefusedWork(async () => {
    await expect(pool.query('call place_alone()')).rejects.toThrow(REFUSED)
    await expect(withClient(async (client) => client.query(new pg.Query(INSERT)))).rejects.toThrow(REFUSED)
    await expect(
      drizzle(pool).transaction((tx: { execute(text: string): unknown }) => tx.execute(INSERT)),
    ).rejects.toMatchObject({
      cause: { code: 'NOT_A_TRANSACTION' },
    })
  })
  expect(await written()).toEqual([])
})

test('statements that are sent together on one client keep their own results, and leave no transaction open', async () => {
  await inRefusedWork(() =>
    withClient(async (client) => {
      const texts = ['select price()', 'select place()', 'select abs(1 / 0)', 'select 1']
      const ends = await Promise.allSettled(texts.map((text) => client.query(text)))
      expect(ends.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected', 'fulfilled'])
      expect(client.getTransactionStatus()).toBe('I')
    }),
  )
  expect(await written()).toEqual([])
})

test.for(['begin', 'begin; select 1; commit', `begin; ${INSERT}; commit`])(
  'a client refuses one function that writes after another, also after %s',
  async (first) => {
    await inRefusedWork(() =>
      withClient(async (client) => {
        await client.query(first).catch(() => {})
        for (const _ of [1, 2]) await expect(client.query('select place()')).rejects.toThrow(REFUSED)
        await client.query('commit')
      }),
    )
    expect(await written()).toEqual([])
  },
)

test('a refused write that no code awaits fails its work, and the process lives', async () => {
  const program = `import pg from 'pg'
    import { createOnce } from 'effectively-once'
    import { postgres } from 'effectively-once/postgres'
    const pool = new pg.Pool({ connectionString: ${JSON.stringify(database.url)} })
    const once = createOnce({ store: postgres(pool), quiet: true })
    const log = async () => void (await pool.query(${JSON.stringify(INSERT)}))
    await once.transaction({ scope: 'shop', key: crypto.randomUUID(), payload: null }, () => void log()).catch(({ code }) => console.log(code))
    await pool.end()`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  expect(stdout).toBe('NOT_A_TRANSACTION\n')
})

test('a function that no code awaits writes if its work has committed before the server answers', async () => {
  const holder = await pool.connect()
  onTestFinished(() => holder.release())
  await holder.query('begin; lock written')
  let placed: Promise<unknown> | undefined
  await inWork(async () => {
    const client = await pool.connect()
    placed = client.query('select place()').finally(() => client.release())
  })
  await holder.query('commit')
  await placed
  expect(await written()).toEqual(['function'])
})

test.for([201, 400])('a route that catches the refusal and answers %i gets 500, and stores nothing', async (status) => {
  let runs = 0
  const app = express().post('/orders', idempotency(once, { scope: () => 'shop' }), async (req, res) => {
    await onceOf(once, req).tx.query(INSERT)
    if (++runs === 1) await insert('points').catch(() => {})
    res.status(runs === 1 ? status : 201).end()
  })
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  const request = { path: '/orders', body: '{}', key: randomUUID() }
  expect([(await send(served.port, request)).status, await written()]).toEqual([500, []])
  expect([(await send(served.port, request)).status, await written()]).toEqual([201, ['order']])
})

test('writes run in outside() and after the end, also on a client of the work', async () => {
  let late = async (): Promise<unknown> => undefined
  let ended = () => {}
  await inWork(async () => {
    await outside(() => insert('outside'))
    const client = await pool.connect()
    await outside(() => client.query("insert into written values ('client')"))
    const waiting = new Promise<void>((resolve) => {
      ended = resolve
    }).then(() => Promise.all([insert('late'), client.query('select place()').finally(() => client.release())]))
    late = () => waiting
  })
  ended()
  await late()
  expect(await written()).toEqual(['client', 'function', 'late', 'outside'])
})

test.for([
  ['unwrapped', pool],
  ['guarded', guardedPool(pool)],
] as const)(
  'a client that was taken from the %s pool before the work reads in it, and does not write',
  async ([, from]) => {
    const client = await from.connect()
    onTestFinished(() => client.release())
    await inRefusedWork(async () => {
      expect((await client.query('select price()')).rows).toEqual([{ price: 1 }])
      await expect(client.query(INSERT)).rejects.toThrow(REFUSED)
      await client.query('begin')
      await expect(client.query('select place()')).rejects.toThrow(REFUSED)
      await client.query('commit')
    })
    expect(await written()).toEqual([])
    await client.query(INSERT)
    expect(await written()).toEqual(['order'])
  },
)

test('a transaction that has begun before the work is left to its owner', async () => {
  await withClient(async (client) => {
    await client.query('begin')
    await inWork(() => client.query(INSERT))
    await client.query('commit')
  })
  expect(await written()).toEqual(['order'])
})

test('a connection that a work has opened does not make the callbacks of other code part of that work', async () => {
  const fresh = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => fresh.end())
  const unguarded = promisify((done) => fresh.query('select 1', () => fresh.query(INSERT, done)))
  let hasRead: (end: () => void) => void = () => {}
  const other = new Promise<() => void>((resolve) => {
    hasRead = resolve
  }).then((end) => unguarded().finally(end))
  await createOnce({ store: postgres(fresh) }).transaction(
    { scope: 'shop', key: randomUUID(), payload: null },
    async () => {
      await fresh.query('select 1')
      await new Promise<void>(hasRead)
      return null
    },
  )
  await other
  expect(await written()).toEqual(['order'])
})

test('a route whose handler fails after a write through the pool leaves no row for its retry to double', async () => {
  const app = express().post('/orders', idempotency(once, { scope: () => 'shop' }), (_req, res) =>
    insert('order')
      .finally(() => res.status(500).end())
      .catch(() => {}),
  )
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  const request = { path: '/orders', body: '{}', key: randomUUID() }
  for (const _ of [1, 2]) expect((await send(served.port, request)).status).toBe(500)
  expect(await written()).toEqual([])
})

test.for([201, 403])('a handler on Express may write as soon as it has responded with %i', async (status) => {
  let logged: Promise<unknown> | undefined
  const app = express().post('/orders', idempotency(once, { scope: () => 'shop' }), (_req, res) => {
    res.status(status).end()
    logged = insert('log')
  })
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  await send(served.port, { path: '/orders', body: '{}', key: randomUUID() })
  await logged
  expect(await written()).toEqual(['log'])
})

test("a session store in Fastify's onSend hook may write", async () => {
  const app = fastify().addHook('onSend', async () => void (await insert('session')))
  app.post('/orders', hooksOf(once, { scope: () => 'shop' }), async () => ({ ok: true }))
  const headers = { 'idempotency-key': randomUUID() }
  expect((await app.inject({ method: 'POST', url: '/orders', headers, payload: {} })).statusCode).toBe(200)
  expect(await written()).toEqual(['session'])
})
