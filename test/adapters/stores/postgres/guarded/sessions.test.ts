/** The connection of a work that has ended, and the clients that still hold it. ./same-as-plain.heavy.test.ts compares the answers. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import express from 'express'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/express/index.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, rejected } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { listen } from '../../../../support/http/adapters/node.ts'
import { send } from '../../../../support/http/client.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())

const failed = new Error('the work failed')
const ignore = () => {}
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const times = <T>(length: number, call: () => Promise<T>) => Promise.all(Array.from({ length }, call))
const tenantOn = async (on: Pick<pg.Pool, 'query'>): Promise<string> =>
  (await on.query("select coalesce(current_setting('app.tenant', true), '') as tenant")).rows[0].tenant

function scene(options: pg.PoolConfig) {
  const pool = guardedPool(new pg.Pool({ connectionString: database.url, ...options }))
  onTestFinished(() => pool.end())
  const warnings: string[] = []
  const store = postgres(pool, { acquireTimeoutMs: 60_000 })
  const once = createOnce({ store, onEvent: (event) => 'code' in event && warnings.push(event.code) })
  const north = async () => {
    const client = await pool.connect()
    await client.query("set app.tenant = 'north'")
    return client
  }
  /** Commits a work, and returns the client that it has not released. */
  const held = async (take = north) => {
    const clients: pg.PoolClient[] = []
    await once.transaction(operation(), async () => void clients.push(await take()))
    return clients[0] as pg.PoolClient
  }
  const route = async (handler: express.RequestHandler) => {
    const app = express().post('/', idempotency(once, { scope: () => 'north', onError: ignore }), handler)
    const served = await listen(http.createServer(app))
    onTestFinished(() => served.close())
    return async () => (await send(served.port, { path: '/', key: randomUUID(), body: '{}' })).status
  }
  return { pool, once, warnings, north, held, route }
}

test.for([201, 422, 500])(
  'clients that keep a role and a tenant until the answer %i has finished neither starve the pool nor leak',
  async (status) => {
    const { pool, warnings, north, route } = scene({ max: 2, pipeline: true })
    const cleanUps: Promise<unknown>[] = []
    const post = await route(async (_req, res) => {
      const client = await north()
      await client.query('set role pg_monitor')
      const finished = new Promise((resolve) => res.once('finish', resolve))
      const reset = () => client.query('reset role').then(() => client.query('reset app.tenant'))
      cleanUps.push(finished.then(reset).finally(() => client.release()))
      res.status(status).end()
    })
    const [statuses, tenants] = await Promise.all([times(12, post), times(12, () => tenantOn(pool))])
    await Promise.all(cleanUps)
    expect(new Set(statuses)).toEqual(new Set([status]))
    expect(new Set([...tenants, ...(await times(2, () => tenantOn(pool)))])).toEqual(new Set(['']))
    expect(warnings.filter((code) => code !== 'nothing-written')).toEqual([])
  },
)

test.for([
  ['a conflict', 'succeeded'],
  ['a rejection', 'rejected'],
])('clients that are released after the call leave a connection for the attempt after %s', async ([, state]) => {
  const { pool, once, north } = scene({ max: 2 })
  const call = async () => {
    const clients: pg.PoolClient[] = []
    const outcome = await once.transaction(operation(), async () => {
      clients.push(await north())
      if (state === 'rejected') return rejected('no')
      if (clients.length === 1) await pool.query("do $$ begin raise using errcode = '40001'; end $$")
      return null
    })
    for (const client of clients) await client.query('discard all').finally(() => client.release())
    return outcome.state
  }
  expect(new Set(await times(6, call))).toEqual(new Set([state]))
})

test('a client that a replay leaves unreleased holds no connection', async () => {
  const { pool, once, north } = scene({ max: 2 })
  const same = operation()
  for (let n = 0; n < 5; n++) await once.transaction(same, async () => (await north()).release())
  expect(pool.idleCount).toBe(pool.totalCount)
})

test('a client that is never released loses its connection to the next request, and is refused if it had state', async () => {
  const { pool, held } = scene({ max: 1 })
  const stateful = await held()
  const stateless = await held(() => pool.connect().then((client) => tenantOn(client).then(() => client)))
  expect(await tenantOn(pool)).toBe('')
  await expect(tenantOn(stateful)).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
  expect(await tenantOn(stateless).finally(() => stateless.release())).toBe('')
})

test('a RESET that is not awaited before the release reaches the connection, also for a setting that no text shows', async () => {
  const { pool, held } = scene({ max: 1 })
  const client = await held(async () => {
    const own = await pool.connect()
    await own.query("select set_config('app' || chr(46) || 'tenant', 'north', false)")
    return own
  })
  const ofAnotherRequest = tenantOn(pool)
  expect(await tenantOn(client)).toBe('north')
  void client.query('reset all')
  client.release()
  expect(await ofAnotherRequest).toBe('')
})

test('a client has its settings after a 4xx, and the pool does not after release(true)', async () => {
  const { pool, north, route } = scene({ max: 1 })
  let late = Promise.resolve('')
  const post = await route(async (_req, res) => {
    const client = await north()
    late = new Promise((resolve) => res.once('finish', resolve)).then(() =>
      tenantOn(client).finally(() => client.release(true)),
    )
    res.status(422).end()
  })
  expect([await post(), await late, await tenantOn(pool)]).toEqual([422, 'north', ''])
})

test('a client keeps its tenant on another connection, also if an earlier request had left that tenant on the first', async () => {
  const { pool, once, north } = scene({ max: 2 })
  const [first, second] = [await north(), await pool.connect()]
  await second.query("set app.tenant = 'south'")
  first.release()
  const clients: pg.PoolClient[] = []
  await once.transaction(operation(), async () => void clients.push(await north(), await north()))
  second.release()
  const tenants: string[] = []
  for (const client of clients) tenants.push(await tenantOn(client).finally(() => client.release()))
  expect(tenants).toEqual(['north', 'north'])
})

test.for([
  ['a trigger', 'insert into logins values ($1)', 'south'],
  ['a computed name', "select set_config('app' || chr(46) || 'tenant', $1, false)", 'NOT_A_TRANSACTION'],
])(
  'after a 4xx, a client that set its tenant by %s never reads as an earlier tenant',
  async ([, text = '', expected]) => {
    const { pool, route } = scene({ max: 1 })
    await pool.query(`create table if not exists logins (tenant text);
    create or replace function log_in() returns trigger language plpgsql as $$ begin
      perform set_config('app.tenant', new.tenant, false); return new; end $$;
    create or replace trigger log_in before insert on logins for each row execute function log_in()`)
    await pool.query(text, ['north'])
    let late = Promise.resolve('')
    const post = await route(async (_req, res) => {
      const client = await pool.connect()
      await client.query(text, ['south'])
      late = new Promise((resolve) => res.once('finish', resolve)).then(async () => {
        const tenant = await tenantOn(client).catch(({ code }: { code: string }) => code)
        await client.query('reset app.tenant').finally(() => client.release())
        return tenant
      })
      res.status(422).end()
    })
    expect([await post(), await late, await tenantOn(pool)]).toEqual([422, expected, ''])
  },
)

const ROUTINES = {
  wipe: 'reset all',
  quoted: `set "app.tenant" = 'north'`,
  spaced: 'perform "quoted" ()',
  formatted: "execute format('set app.%s = %L', 'tenant', 'north')",
  joined: "execute 'set ' || 'app' || '.tenant = north'",
}

test.for([
  ['reset all', 'select', ''],
  ['discard all', 'select', ''],
  ["reset all; set app.tenant = 'north'", 'select', 'north'],
  ["set app.tenant = 'north'", 'reset all', ''],
  ["set app.tenant = 'north'", 'discard all', ''],
  ["set app.tenant = 'north'", 'reset app.tenant', ''],
  ['select wipe()', 'select', ''],
  ['select quoted()', 'select', 'north'],
  ['select spaced()', 'select', 'north'],
  ['select formatted()', 'select', 'NOT_A_TRANSACTION'],
  ['select joined()', 'select', 'NOT_A_TRANSACTION'],
] as const)(
  'a client that sends "%s", and "%s" after a 4xx, does not get an earlier tenant',
  async ([first, then, expected]) => {
    const { pool, route } = scene({ max: 1 })
    const routines = Object.entries(ROUTINES).map(
      ([name, body]) =>
        `create or replace function ${name}() returns void language plpgsql as $$ begin ${body}; end $$;`,
    )
    // The trigger of another test would make the pool follow the tenant at each call of a function.
    await pool.query(`drop function if exists log_in cascade; ${routines.join('')} set app.tenant = 'south'`)
    const clients: pg.PoolClient[] = []
    const post = await route(async (_req, res) => {
      clients.push(await pool.connect())
      await clients[0]?.query(first)
      res.status(422).end()
    })
    expect(await post()).toBe(422)
    const client = clients[0] as pg.PoolClient
    const tenant = client.query(then).then(() => tenantOn(client))
    expect(await tenant.catch(({ code }) => code).finally(() => client.release())).toBe(expected)
  },
)

test('the RESET ALL of another client leaves a tenant that the connection had already', async () => {
  const { pool, once, north } = scene({ max: 1 })
  await pool.query("set app.tenant = 'north'")
  const { value } = await once.transaction(operation(), async () => {
    const [client, other] = [await north(), await pool.connect()]
    await other.query('reset all')
    return [
      await tenantOn(other).finally(() => other.release()),
      await tenantOn(client).finally(() => client.release()),
    ]
  })
  expect(value).toEqual(['', 'north'])
})

test('two clients and pool.query each have their own tenant, and release(true) leaves none behind', async () => {
  const { pool, once, north } = scene({ max: 1 })
  const { value } = await once.transaction(operation(), async () => {
    const [first, second] = [await north(), await pool.connect()]
    await second.query('select set_config($1, $2, $3)', ['app.tenant', 'south', false])
    const tenants = await Promise.all([first, second, pool].map(tenantOn))
    for (const client of [first, second]) client.release(true)
    return [...tenants, await tenantOn(pool)]
  })
  expect([value, await tenantOn(pool)]).toEqual([['north', 'south', '', ''], ''])
})

test('a rollback that undoes the RESET of another client leaves no tenant on the pool', async () => {
  const { pool, once, north } = scene({ max: 1 })
  await once.transaction(operation(), async () => {
    const [first, second] = [await north(), await pool.connect()]
    await second.query('begin')
    await first.query('reset app.tenant').finally(() => first.release())
    await second.query('rollback').finally(() => second.release())
  })
  expect(await tenantOn(pool)).toBe('')
})

test('a job is started on tx while a client is in a transaction under another role', async () => {
  const { pool, once } = scene({ max: 1 })
  const mail = once.define('mail', { handler: async () => {} })
  const { value } = await once.transaction(operation(), async ({ tx }) => {
    const client = await pool.connect()
    for (const text of ['begin', 'set local role pg_monitor']) await client.query(text)
    await mail.startIn(tx, operation())
    const { rows } = await client.query('select current_user::text as role')
    await client.query('commit').finally(() => client.release())
    return rows
  })
  expect(value).toEqual([{ role: 'pg_monitor' }])
})

test('a PREPARE of a failed work does not meet that of its retry', async () => {
  const { pool, once } = scene({ max: 1 })
  const work = () => pool.query('prepare one as select 1').then(() => Promise.reject(failed))
  for (const _ of ['first', 'retry']) await expect(once.transaction(operation(), work)).rejects.toBe(failed)
})

test("DISCARD ALL keeps the server's time limit of the work", async () => {
  const { pool, once } = scene({ max: 1 })
  const limits =
    "select current_setting('transaction_timeout', true), current_setting('idle_in_transaction_session_timeout') as idle"
  await once.transaction(operation(), async () => {
    const { rows } = await pool.query(limits)
    await pool.query('discard all')
    expect((await pool.query(limits)).rows).toEqual(rows)
  })
})
