/** Connections that go silent while new ones work. Each test waits for ten real seconds or more, so all run at once. */
import { once as event } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import pg from 'pg'
import { describe, type TestContext, test, vi } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { guardedSql, postgresJs } from '../../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { createOnce } from '../../../../../src/index.ts'
import { pause } from '../../../../../src/shared/waiting.ts'
import { startPostgres } from '../../../../../tools/services/postgres.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { DRIVERS } from '../../../../support/postgres-js.ts'
import { movingAddress } from '../../../../support/services/moving-address.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'
import { startStandby } from '../../../../support/services/standby.ts'

vi.setConfig({ maxConcurrency: 40 })

type Query = (text: string) => Promise<unknown>

interface Application {
  readonly store: Store<{ query: Query }>
  /** Sends a statement in the application's usual way. */
  query(tx: { query: Query }, text: string): Promise<unknown>
  end(): Promise<unknown>
}

function onPg(url: string, isGuarded: boolean): Application {
  const plain = new pg.Pool({ connectionString: url, pipeline: isGuarded })
  const pool = isGuarded ? guardedPool(plain) : plain
  const store = postgres(pool) as never
  return { store, query: (tx, text) => (isGuarded ? pool.query(text) : tx.query(text)), end: () => plain.end() }
}

function onPostgresJs(url: string, major: '3' | '4'): Application {
  // The driver's own limit of 30 seconds would end the attempts to connect too.
  const sql = guardedSql(DRIVERS[major](url, { prepare: false, connect_timeout: 600 }))
  const store = postgresJs(sql) as never
  return { store, query: async (_, text) => await sql.unsafe(text), end: () => sql.end({ timeout: 0 }) }
}

const APPLICATIONS: Record<string, (url: string) => Application> = {
  pg: (url) => onPg(url, false),
  'guarded pg with pipeline': (url) => onPg(url, true),
  'postgres.js 3': (url) => onPostgresJs(url, '3'),
  'postgres.js 4': (url) => onPostgresJs(url, '4'),
}

/** Longer than any limit that could end a wait in a test. */
const PATIENT = { timeoutMs: 300_000 }
const LONG_SECONDS = 14
const portOf = (url: string) => ({ port: Number(new URL(url).port) })

/** Passes the server's bytes on in 20 kB a second. */
async function slowLink(url: string, { onTestFinished }: TestContext): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((near) => {
    const far = connect({ ...portOf(url), host: '127.0.0.1' }).on('error', () => {})
    sockets.push(near, far)
    near.on('error', () => {}).pipe(far)
    const drip = async () => {
      for await (const bytes of far as AsyncIterable<Buffer>) {
        for (let at = 0; at < bytes.length; at += 2_000) {
          if (at > 0) await pause(100)
          near.write(bytes.subarray(at, at + 2_000))
        }
      }
    }
    void drip()
      .catch(() => {})
      .then(() => near.end())
  })
  await event(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return Object.assign(new URL(url), { port: String((server.address() as AddressInfo).port) }).href
}

type Way = 'direct' | 'slow' | 'pooler behind the silence' | 'pooler before the silence'

describe.concurrent.each(Object.entries(APPLICATIONS))('%s', (_, open) => {
  async function setUp(context: TestContext, way: Way = 'direct') {
    const { onTestFinished } = context
    const database = await migratedDatabase()
    onTestFinished(() => database.drop())
    const admin = new pg.Client({ connectionString: database.url })
    await admin.connect()
    onTestFinished(() => admin.end())
    await admin.query('create table orders (ref text primary key)')
    const pooled = async (url: string) => {
      const pooler = await startPgBouncer(url)
      onTestFinished(() => pooler.stop())
      return pooler.through(url)
    }
    let target = database.url
    if (way === 'pooler behind the silence') target = await pooled(target)
    if (way === 'slow') target = await slowLink(target, context)
    const address = await movingAddress(portOf(target))
    const url = address.through(target)
    const application = open(way === 'pooler before the silence' ? await pooled(url) : url)
    const { store } = application
    const once = createOnce({ store, quiet: true })
    onTestFinished(async () => {
      address.close()
      await application.end()
    })
    const recover = () => address.moveTo(portOf(target))
    const killOpenConnections = () => {
      address.silence()
      recover()
    }
    const run = (key: string, work: (query: Query) => Promise<unknown>) =>
      once.transaction(
        { scope: 'orders', key, payload: null },
        async ({ tx }) => void (await work((text) => application.query(tx, text))),
        PATIENT,
      )
    const succeeds = (key: string, text: string) =>
      run(key, (query) => query(text)).then(
        () => true,
        () => false,
      )
    const count = async (from: string) => (await admin.query(`select from ${from}`)).rowCount
    return { store, address, recover, killOpenConnections, run, succeeds, count }
  }

  /** The first attempt's connection dies after its first statement. */
  async function cutsSilentStatement(context: TestContext, way: Way) {
    const { run, killOpenConnections, ...scene } = await setUp(context, way)
    const failure = await new Promise((resolve) => {
      let attempts = 0
      void run('a', async (query) => {
        await query(`insert into orders values ('a')`)
        if (attempts++ > 0) return
        killOpenConnections()
        await query('select 1').catch((error: unknown) => {
          resolve(error)
          throw error
        })
      }).catch(() => {})
    })
    context.expect(String(failure)).toMatch(/Connection terminated|CONNECTION_CLOSED/)
    return scene
  }

  test("a handler's statement on a dead connection fails, and its locks do not block the retry", async (context) => {
    const { succeeds, count } = await cutsSilentStatement(context, 'direct')
    await eventually('the retry', () => succeeds('a', `insert into orders values ('a')`))
    context.expect(await count('orders')).toBe(1)
  })

  test('the key of a COMMIT that was swallowed becomes free', async (context) => {
    const { run, killOpenConnections, succeeds, count } = await setUp(context)
    let attempts = 0
    await run('a', async (query) => {
      await query(`insert into orders values ('a')`)
      if (attempts++ === 0) killOpenConnections()
    }).catch(() => {})
    await eventually('the retry', () => succeeds('a', `insert into orders values ('a')`))
    context.expect(await count('orders')).toBe(1)
  })

  test('attempts to connect to a frozen server leave the pool after a server answers', async (context) => {
    const { address, recover, succeeds } = await setUp(context)
    address.silence()
    for (const round of [1, 2]) {
      const outcomes = await Promise.all(Array.from({ length: 9 }, (_, n) => succeeds(`${round}-${n}`, 'select 1')))
      context.expect(outcomes).not.toContain(true)
    }
    recover()
    await eventually('a commit', () => succeeds('a', 'select 1'))
  })

  test('a listening connection that is dead is replaced', async (context) => {
    const { store, killOpenConnections, count } = await setUp(context)
    const states: string[] = []
    const listener = store.outbox.notifier.listen(
      () => {},
      (state) => states.push(state.kind === 'deaf' ? state.reason : state.kind),
    )
    context.onTestFinished(() => listener.close())
    await eventually('hearing', () => states.length === 1)
    killOpenConnections()
    await eventually('hearing again', () => states.length === 3)
    context.expect(states).toEqual(['hearing', 'the listening connection does not answer', 'hearing'])
    context.expect(await count('pg_replication_slots')).toBe(0)
  })

  test('a long statement is not cut', async (context) => {
    const { succeeds } = await setUp(context)
    context.expect(await succeeds('a', `select pg_sleep(${LONG_SECONDS})`)).toBe(true)
  })

  test('a result that is still on its way is not cut, although the server has finished', async (context) => {
    const { run } = await setUp(context, 'slow')
    let attempts = 0
    await run('a', (query) => query(`select ${attempts++}, repeat('x', ${LONG_SECONDS * 20_000})`))
    context.expect(attempts).toBe(1)
  })

  describe.skipIf(!canStartPgBouncer)('with PgBouncer', () => {
    test.for(['pooler behind the silence', 'pooler before the silence'] as const)(
      'a statement on a dead connection fails with the %s',
      async (way, context) => {
        const { succeeds } = await cutsSilentStatement(context, way)
        await eventually('a commit', () => succeeds('b', 'select 1'))
      },
    )

    test('a long statement through a pooler is not cut', async (context) => {
      const { succeeds } = await setUp(context, 'pooler behind the silence')
      context.expect(await succeeds('a', `select pg_sleep(${LONG_SECONDS})`)).toBe(true)
    })
  })
})

describe.concurrent('a long statement on pg is not cut', () => {
  async function sleeps(pool: pg.Pool, meanwhile: () => void = () => {}): Promise<number> {
    let attempts = 0
    const once = createOnce({ store: postgres(pool), quiet: true })
    await once.migrate()
    await once.transaction({ scope: 'orders', key: 'a', payload: null }, async ({ tx }) => {
      attempts += 1
      meanwhile()
      await tx.query(`select pg_sleep(${LONG_SECONDS})`)
    })
    return attempts
  }

  test('if new connections lead to a standby', async ({ expect, onTestFinished }) => {
    const primary = await startPostgres()
    onTestFinished(() => primary.stop())
    const standby = await startStandby(primary)
    onTestFinished(() => standby.stop())
    const address = await movingAddress(primary)
    onTestFinished(() => address.close())
    const pool = new pg.Pool({ connectionString: address.through(primary.url) })
    onTestFinished(() => pool.end())
    expect(await sleeps(pool, () => address.moveTo(standby))).toBe(1)
  })

  test.for(['_clients', 'Client', 'options'])('if the pool hides its member %s', async (name, context) => {
    const database = await migratedDatabase()
    context.onTestFinished(() => database.drop())
    const pool = new pg.Pool({ connectionString: database.url })
    context.onTestFinished(() => pool.end())
    const { _clients, Client, options } = pool as unknown as Record<string, unknown>
    const shown = { _clients, Client, options, [name]: undefined }
    context.expect(await sleeps({ ...shown, connect: () => pool.connect() } as never)).toBe(1)
  })
})
