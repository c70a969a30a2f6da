/** A shop on a PostgreSQL server of its own, behind an address that follows fail-overs. Its role owns nothing. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { onTestFinished, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveKind, type LiveOnce, type Loss } from '../../../src/index.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import type { Release } from '../released-code.ts'
import { movingAddress } from '../services/moving-address.ts'

export const UNTIL = { timeout: 60_000, interval: 50 }

export async function ask({ url }: { readonly url: string }, text: string): Promise<pg.QueryResult['rows']> {
  const client = new pg.Client({ connectionString: url })
  await client.connect()
  try {
    return (await client.query(text)).rows
  } finally {
    await client.end()
  }
}

/** Stores the entry of a loss, as a process does. */
export async function listLoss(pool: Pick<pg.Pool, 'query'>, loss: object): Promise<void> {
  const text = `insert into effectively_once.progress (id, scope, name, number, position)
    values ('00000000-0000-0000-0001-000000000001', 'effectively-once', 'commits-lost', 1, $1)`
  await pool.query(text, [JSON.stringify(loss)])
}

export function stopped<Server extends { stop(): Promise<void> }>(server: Server): Server {
  onTestFinished(() => server.stop())
  return server
}

/** @param creator - The release that creates the tables, which are then migrated. */
export async function startPrimary(creator?: Release): Promise<PostgresService> {
  const server = stopped(await startPostgres({ settings: { fsync: 'off' } }))
  const pool = new pg.Pool({ connectionString: server.url })
  await creator?.postgres(pool).migrate()
  await postgres(pool).migrate()
  await pool.query(`create role app login password 'secret';
    grant usage on schema effectively_once to app;
    grant select, insert, update, delete on all tables in schema effectively_once to app;
    grant usage on all sequences in schema effectively_once to app`)
  await pool.end()
  return server
}

interface Process {
  readonly once: LiveOnce<unknown>
  /** A kind whose call is `at-most-once`. */
  readonly letter: { add(name: string): Promise<unknown> } & Pick<
    LiveKind<unknown, string, unknown>,
    'name' | 'schedule'
  >
  /** Those with the code `commits-lost`. */
  readonly warnings: string[]
  readonly losses: () => Promise<Loss[]>
  readonly write: () => Promise<unknown>
}

interface Shop {
  readonly primary: PostgresService
  readonly url: string
  /** What the post office has got. */
  readonly letters: string[]
  readonly processOn: (store: Store<unknown>) => Process
  readonly start: (url?: string, options?: pg.PoolConfig) => Process & { readonly pool: pg.Pool; end(): Promise<void> }
  /** No process reaches any server until `moveTo`. */
  readonly cutOff: () => void
  readonly moveTo: (server: { readonly port: number }) => void
}

/** @param release - Runs all processes. Default: today's code. */
export async function openShop(release?: Release): Promise<Shop> {
  // A process under test raises no counter.
  vi.stubEnv('NODE_ENV', 'production')
  onTestFinished(() => void vi.unstubAllEnvs())
  const primary = await startPrimary(release)
  const address = await movingAddress(primary)
  onTestFinished(() => address.close())
  const url = Object.assign(new URL(address.through(primary.url)), { username: 'app', password: 'secret' }).href
  const letters: string[] = []
  return {
    primary,
    url,
    letters,
    processOn: (store) => processOn(store, letters),
    start: (connectionString = url, options = {}) => {
      const pool = new pg.Pool({ connectionString, ...options })
      const running = processOn((release?.postgres ?? postgres)(pool) as Store<unknown>, letters, release?.createOnce)
      const end = async () => void (pool.ending || (await running.once.close().then(() => pool.end())))
      onTestFinished(end)
      return { ...running, pool, end }
    },
    cutOff: () => {
      address.moveTo({ port: 1 })
      address.reset()
    },
    moveTo: (server) => {
      address.moveTo(server)
      address.reset()
    },
  }
}

function processOn(store: Store<unknown>, letters: string[], create = createOnce): Process {
  const warnings: string[] = []
  const once = create({ store, onEvent: ({ code, message }) => code === 'commits-lost' && warnings.push(message) })
  const letter = once.define('letter', {
    key: (name: string) => name,
    handler: (op, name) =>
      op.effect('post', { request: name, delivery: 'at-most-once', call: () => ({ id: letters.push(name) }) }),
  })
  const commit = () => once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, () => null)
  const losses = async () => ((await once.admin.standstills()).findings ?? []).flatMap(({ loss }) => loss ?? [])
  return { once, letter, warnings, losses, write: () => vi.waitFor(commit, UNTIL) }
}

/** Waits until so many processes have raised their counters on this server after its last operation. */
export async function raised(server: { readonly url: string }, processes = 1): Promise<void> {
  const text = `select from effectively_once.server_writer where started_ms = effectively_once.server_started_ms()
    and at > (select max(created_at) from effectively_once.operation)`
  await vi.waitUntil(async () => (await ask(server, text)).length >= processes, UNTIL)
}

/** Waits until no letter is left to do, and returns their states. */
export async function settled(server: { readonly url: string }): Promise<string[]> {
  const text = `select state from effectively_once.operation where kind = 'letter' order by created_at`
  return await vi.waitUntil(async () => {
    const states = (await ask(server, text)).map(({ state }) => String(state))
    return !states.includes('processing') && states
  }, UNTIL)
}
