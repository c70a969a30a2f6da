/** Many callers on few connections, which go from one transaction to the next while works fail and sessions are ended. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, rejected } from '../../src/index.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase, until } from '../support/scenes/orders-database.ts'
import { SEED, seededRandom } from '../support/seeded-random.ts'
import { sized } from '../support/sized.ts'

const CALLERS = 60
const CALLS = sized(800, 2_000, 10_000)
const COMMITTING = ['values', 'no values', 'savepoint', 'not awaited', 'guarded pool', 'statement'] as const
const KINDS = [...COMMITTING, 'throws', 'swallows', 'fails at commit', 'rejects'] as const
/** The code with which a kind fails by itself. */
const OWN_CODES: Record<string, string> = {
  throws: 'THROWN',
  swallows: 'NOT_A_TRANSACTION',
  'fails at commit': '23505',
}
const LOST_CODES = ['STORE_UNAVAILABLE', 'COMMIT_UNRESOLVED']

interface Call {
  readonly id: number
  readonly key: string
  readonly kind: (typeof KINDS)[number]
  readonly optimistic: boolean
  readonly kills: boolean
}

let db: OrdersDatabase
beforeAll(async () => {
  db = await openOrdersDatabase()
  await db.admin.query('create table twice (n int unique deferrable initially deferred)')
})
afterAll(() => db.close())

/** The outcome names the order that its call has written. */
function run(once: LiveOnce<pg.PoolClient>, guarded: pg.Pool, { id, key, kind, optimistic }: Call) {
  const operation = { scope: 'shared', key, payload: 1 }
  const ref = `${key}/${id}`
  const insert = { text: 'insert into orders (ref) values ($1) returning ref', values: [ref] }
  if (kind === 'statement') return once.statement(operation, insert)
  const work = async ({ tx }: { tx: pg.PoolClient }) => {
    if (kind === 'no values') await tx.query(`insert into orders (ref) values ('${ref}')`)
    else if (kind === 'guarded pool') await guarded.query(insert)
    else if (kind === 'not awaited') void insertOrder(tx, ref)
    else await tx.query({ ...insert, name: 'order' })
    if (kind === 'savepoint') await tx.query('savepoint a; select 1 / 0').catch(() => tx.query('rollback to a'))
    if (kind === 'swallows') await tx.query('select 1 / 0').catch(() => {})
    if (kind === 'fails at commit') await tx.query('insert into twice values ($1), ($1)', [id])
    if (kind === 'throws') throw Object.assign(new Error('thrown'), { code: 'THROWN' })
    return kind === 'rejects' ? rejected('no') : [{ ref }]
  }
  return once.transaction(operation, work, { optimistic })
}

test.each([
  ['live', 0],
  ['killed', 0.02],
])(`I1, I3: with %s sessions, each answer names the only order of its key (seed ${SEED})`, async (name, killShare) => {
  const random = seededRandom(SEED)
  const calls: Call[] = Array.from({ length: CALLS }, (_, id) => ({
    id,
    key: `${name} ${Math.floor(id * 0.8 + random() * 20)}`,
    kind: KINDS[Math.floor(random() * KINDS.length)] ?? 'values',
    optimistic: random() < 0.4,
    kills: random() < killShare,
  }))
  const pool = new pg.Pool({ connectionString: db.url, pipeline: true, max: 7, application_name: name })
  const once = createOnce({ store: postgres(pool, { acquireTimeoutMs: 15_000 }) })
  const guarded = guardedPool(pool)
  const sessions = 'from pg_stat_activity where datname = current_database() and application_name = $1'
  const answers: [key: string, value: unknown][] = []
  const surprises: unknown[] = []
  const failed = ({ kind }: Call, error: { code: string }) => {
    const expected = [OWN_CODES[kind], 'OPERATION_IN_PROGRESS', ...(killShare > 0 ? LOST_CODES : [])]
    if (error.code === undefined || !expected.includes(error.code)) surprises.push([kind, error])
  }
  const queue = calls.values()
  const caller = async () => {
    for (const call of queue) {
      if (call.kills) await db.admin.query(`select pg_terminate_backend(min(pid)) ${sessions}`, [name])
      await run(once, guarded, call).then(
        ({ value }) => answers.push([call.key, value]),
        (error: { code: string }) => failed(call, error),
      )
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))

  await until(async () => (await db.admin.query(`select ${sessions} and state <> 'idle'`, [name])).rowCount === 0)
  await pool.end()
  const { rows } = await db.admin.query<{ ref: string }>('select ref from orders where starts_with(ref, $1)', [name])
  const orders = new Map(rows.map((row) => [row.ref.split('/')[0], [row]]))
  expect(orders.size).toBe(rows.length)
  expect(answers).toEqual(answers.map(([key]) => [key, orders.get(key)]))
  const recorded = `select outcome::json -> 0 ->> 'ref' from effectively_once.operation where state = 'succeeded'`
  const unmatched = `(select ref from orders except ${recorded}) union (${recorded} except select ref from orders)`
  expect((await db.admin.query(unmatched)).rows).toEqual([])
  expect(surprises).toEqual([])
})
