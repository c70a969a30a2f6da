/** `KILL_STEP=1` kills after every query instead of a sample. */
import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { programOf } from '../../support/processes/program.ts'
import { quickPglite } from '../../support/quick-pglite.ts'
import { openShop, place, TABLES } from '../../support/scenes/listener-shop.ts'
import { firstInCi, sized } from '../../support/sized.ts'
import { advance } from '../../support/tables.ts'

const STEP = Number(process.env['KILL_STEP'] ?? 7)
const QUERIES_MAX = 130
/** Kills under way at the same time, on a database each. */
const LINES = [1, 2, 3]
const LONG = { timeout: 600_000 }

async function isKilled(args: readonly string[], env = {}): Promise<boolean> {
  const child = spawn(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [code, signal] = await event(child, 'exit')
  expect(code ?? 0).toBe(0)
  return signal === 'SIGKILL'
}

/** Ends the leases of the killed process, and lets a new one finish. Each number has two messages for the provider. */
async function expectEachOnce(pool: pg.Pool, numbers: readonly number[]): Promise<void> {
  await advance(pool, 600_000)
  const listeners = await openShop(pool)
  await listeners.drain()
  await listeners.stop()
  expect((await pool.query('select number from stock order by seq')).rows).toEqual(
    numbers.map((number) => ({ number })),
  )
  const calls = await pool.query('select number, count(distinct key)::int as keys from calls group by 1 order by 1')
  expect(calls.rows).toEqual(numbers.map((number) => ({ number, keys: 2 })))
}

/** Returns the number of kills. */
async function killAfterQueries(line: number): Promise<number> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  // Each restart makes a store, which listens to the pool.
  pool.setMaxListeners(0)
  await pool.query(TABLES)
  const program = await programOf('listeners.ts')
  const url = new URL(database.url)
  url.searchParams.set('application_name', 'killed')
  const sessions = `select from pg_stat_activity where application_name = 'killed' and datname = current_database()`
  const numbers: number[] = []
  let kills = 0
  for (let queries = line * STEP; queries <= QUERIES_MAX; queries += LINES.length * STEP) {
    numbers.push(2 * queries, 2 * queries + 1)
    await place(pool, numbers.slice(-2))
    if (await isKilled([program, url.href, String(queries)])) kills += 1
    await eventually('the sessions end', async () => (await pool.query(sessions)).rowCount === 0)
    await expectEachOnce(pool, numbers)
  }
  return kills
}

test(
  'after a kill at any query, writes commit once and in order, and a provider gets one key for a message',
  LONG,
  async () => {
    const kills = await Promise.all(LINES.map(killAfterQueries))
    expect(kills.reduce((sum, count) => sum + count)).toBeGreaterThan(50 / STEP)
  },
)

test.for(
  firstInCi(1, [
    ['handle', 70],
    ['handle', 1],
    ['handleBatch', 70],
  ] as const),
)(
  'I15: with %s, an event that kills its process is the only one that uses up attempts (%d keys)',
  LONG,
  async ([kind, keys]) => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    await pool.query('create table stock (number int, attempt int, seq serial)')
    const once = createOnce({ store: postgres(pool), quiet: true })
    const numbers = [...Array(100).keys()]
    await (await once.listen({ stock: { topics: ['placed'], handle() {} } })).stop()
    await once.transaction({ scope: 'shop', key: 'all', payload: null }, ({ outbox }) =>
      outbox.add(numbers.map((payload) => ({ topic: 'placed', payload, orderingKey: String(payload % keys) }))),
    )
    // A relay that is killed would store the event again after its quarantine.
    const other = await once.listen({ other: { topics: ['other'], handle() {} } })
    await other.drain()
    await other.stop()
    const program = await programOf('listener-poison.ts')
    const url = new URL(database.url)
    url.searchParams.set('application_name', 'killed')
    const sessions = `select from pg_stat_activity where application_name = 'killed' and datname = current_database()`
    let kills = 0
    for (; kills < 10 && (await isKilled([program, url.href, kind, '60'])); kills += 1) {
      await eventually('the sessions end', async () => (await pool.query(sessions)).rowCount === 0)
      await advance(pool, 600_000)
    }
    // The first start is not counted if the event was prefetched, which depends on the speed of `handle`.
    expect(kind === 'handle' ? [2, 3] : [3]).toContain(kills)
    expect((await once.admin.quarantined()).inbox).toMatchObject([
      { orderingKey: String(60 % keys), reason: 'exhausted' },
    ])
    const order = keys === 1 ? 'seq' : 'number'
    expect((await pool.query(`select number, attempt from stock order by ${order}`)).rows).toEqual(
      numbers.filter((number) => number !== 60).map((number) => ({ number, attempt: 1 })),
    )
  },
)

if (sized(true, false, true)) {
  test('listeners on the embedded database continue after a kill inside a handler', LONG, async () => {
    const folder = await mkdtemp(join(tmpdir(), 'effectively-once-listeners-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    const data = join(folder, 'data')
    const { args, env } = await quickPglite('migrated')
    expect(await isKilled([...args, await programOf('listeners-pglite.ts'), data], env)).toBe(true)
    const pool = pglite(data, { quiet: true }) as unknown as pg.Pool
    await expectEachOnce(pool, [1, 2, 3])
    await pool.end()
  })
}
