/** A pooler may give the session to another client whenever the server reports that no transaction is open. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { guardedSql, postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { createOnce } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { DRIVERS, type Driver } from '../../../support/postgres-js.ts'
import { countingProxy } from '../../../support/round-trips.ts'
import { canStartPgBouncer, type PgBouncer, startPgBouncer } from '../../../support/services/pgbouncer.ts'
import { expectFewRoundTrips } from '../postgres/guarded/expect-round-trips.ts'
import { add, failure, notesDatabase, sceneOn } from './scene.ts'

const { url, names } = await notesDatabase()
const PATIENT = { acquireTimeoutMs: 60_000 }
const operation = () => ({ scope: 'notes', key: randomUUID(), payload: null })
const many = <T>(call: (n: number) => Promise<T>) => Promise.all(Array.from({ length: 12 }, (_, n) => call(n)))

const onPostgresJs = (driver: Driver, prepare: boolean) => (address: string) => {
  const sql = guardedSql(driver(address, { max: 5, prepare }))
  return {
    store: postgresJs(sql, PATIENT) as Store<unknown>,
    insert: (name: string) => add(sql, name),
    rows: (text: string) => sql.unsafe(text),
    end: () => sql.end(),
  }
}

const onPg = (preparedStatements: boolean) => (connectionString: string) => {
  const pool = guardedPool(new pg.Pool({ connectionString, max: 5 }))
  return {
    store: postgres(pool, { ...PATIENT, preparedStatements }) as Store<unknown>,
    insert: async (name: string) => void (await pool.query('insert into notes values ($1)', [name])),
    rows: async (text: string) => (await pool.query(text)).rows,
    end: () => pool.end(),
  }
}

const CLIENTS = {
  pg: onPg(true),
  'pg, not prepared': onPg(false),
  'postgres.js 3': onPostgresJs(DRIVERS[3], true),
  'postgres.js 4': onPostgresJs(DRIVERS[4], true),
  'postgres.js 3, not prepared': onPostgresJs(DRIVERS[3], false),
  'postgres.js 4, not prepared': onPostgresJs(DRIVERS[4], false),
}
type Name = keyof typeof CLIENTS

async function open(name: Name, target = url) {
  const proxy = await countingProxy(target)
  const client = CLIENTS[name](proxy.url)
  const once = createOnce({ store: client.store, quiet: true })
  onTestFinished(() => once.close().then(client.end))
  return { ...client, once, proxy }
}

const USES: Record<string, (shop: Awaited<ReturnType<typeof open>>) => Promise<unknown>> = {
  async 'routes with duplicates'({ once, insert }) {
    const options = { scope: () => 'notes', operation: `POST /${randomUUID()}` }
    const handle = idempotency(once, options, () => insert(randomUUID()).then(() => new Response('made')))
    const post = (n: number) =>
      handle(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': `key-${n % 8}` } }))
    await many(post)
    await many(post)
    expect(await names()).toHaveLength(8)
  },
  async 'failures and works without a query'({ once, insert }) {
    const same = operation()
    await many(() => once.transaction(same, () => null).catch(() => {}))
    await many(async (n) => {
      const work = async () => {
        await insert(`${n}`)
        await expect(insert(`${n}`)).rejects.toMatchObject({ code: '23505' })
        insert(`${n} not awaited`).catch(() => {})
        throw failure
      }
      await expect(once.transaction(operation(), work)).rejects.toBe(failure)
    })
    expect(await names()).toEqual([])
  },
  'single statements': ({ once }) => many(() => once.run(operation(), (op) => op.memo('one', () => 1))),
  async jobs({ once, insert }) {
    const kind = once.define(`pay-${randomUUID()}`, {
      handler: (op) => op.transaction('book', () => insert(randomUUID())),
    })
    await once.worker({ kinds: [kind], pollMs: 50 }).start()
    await many(() => kind.start(operation()))
    await eventually('the jobs have run', async () => (await names()).length === 12)
  },
  async listeners({ once, insert }) {
    const topic = `paid-${randomUUID()}`
    await many(() =>
      once.transaction(operation(), async ({ outbox }) => void (await outbox.add({ topic, payload: 1 }))),
    )
    const listener = { topics: [topic], handle: () => insert(randomUUID()), pollMs: 50 }
    await once.listen({ [topic]: listener }, { relay: { pollMs: 50, batchMax: 2 } })
    await eventually('the events are handled', async () => (await names()).length === 12)
  },
}

describe.for(Object.keys(CLIENTS) as Name[])('%s', (name) => {
  test.for(Object.entries(USES))('sends nothing behind a statement that ends idle: %s', async ([, use]) => {
    const shop = await open(name)
    expect(await shop.proxy.count(() => use(shop).then(() => shop.once.close()))).toMatchObject({ behindIdle: 0 })
  })
})

test.for(Object.entries(DRIVERS))(
  'on postgres.js %s, a work sends nothing behind a query of the application',
  async ([, driver]) => {
    const proxy = await countingProxy(url)
    const { sql, inWork } = sceneOn(driver(proxy.url, { max: 1 }))
    onTestFinished(() => sql.end())
    await inWork(() => add(sql, 'a'))
    const both = async () => {
      const slow = sql`select pg_sleep(0.05)`.execute()
      await new Promise(setImmediate)
      await Promise.all([slow, inWork(() => add(sql, 'b'))])
    }
    expect(await proxy.count(both)).toMatchObject({ behindIdle: 0 })
    expect(await names()).toEqual(['a', 'b'])
  },
)

test.for(['postgres.js 3', 'postgres.js 4'] as const)(
  '%s takes the round trips of a plain transaction',
  async (name) => {
    const shop = await open(name)
    await expectFewRoundTrips(shop.once, shop.proxy, shop)
  },
)

describe.skipIf(!canStartPgBouncer)('behind PgBouncer', () => {
  let bouncer: PgBouncer
  beforeAll(async () => {
    bouncer = await startPgBouncer(url)
  })
  afterAll(() => bouncer.stop())

  test.for(['pg, not prepared', 'postgres.js 3, not prepared', 'postgres.js 4, not prepared'] as const)(
    '%s takes the round trips of a plain transaction',
    async (name) => {
      const shop = await open(name, bouncer.through(url))
      // With or without guardedSql, postgres.js asks for the types of values first if it may not prepare.
      const insert = (note: string) => shop.rows(`insert into notes values ('${note}')`)
      await expectFewRoundTrips(shop.once, shop.proxy, { ...shop, insert })
    },
  )
})
