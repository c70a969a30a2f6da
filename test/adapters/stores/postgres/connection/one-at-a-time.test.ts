/** pg has deprecated `query` on a client that runs a statement, unless it has `pipeline`. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { afterOldestPg } from '../../../../support/pg-release.ts'

let overlaps = 0

class CountingClient extends pg.Client {
  override query(...args: unknown[]): never {
    if (Reflect.get(this, 'readyForQuery') === false) overlaps += 1
    return super.query(...(args as [string])) as never
  }
}

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url, Client: CountingClient })
const guarded = guardedPool(pool)
const once = createOnce({ store: postgres(pool) })
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const THREE = ['a', 'b', 'c']
await pool.query('create table orders (ref text)')

beforeEach(() => {
  overlaps = 0
})

afterAll(async () => {
  await once.close()
  await pool.end()
  await database.drop()
})

test.for([
  ['COMMIT', (): null => null, 1],
  ['ROLLBACK', () => Promise.reject(new Error('failed')), 0],
] as const)('%s waits for a statement that the work has not awaited', async ([ref, end, rowCount]) => {
  const working = once.transaction(operation(), async ({ tx }) => {
    await tx.query('select $1::int', [1])
    void tx.query('insert into orders values ($1)', [ref])
    return await end()
  })
  await Promise.allSettled([working])
  expect(await pool.query('select from orders where ref = $1', [ref])).toMatchObject({ rowCount })
  expect(overlaps).toBe(0)
})

test('a COMMIT that waits notices a lost connection before its time limit, and the work runs again', async () => {
  let attempts = 0
  const patient = createOnce({ store: postgres(pool, { answerTimeoutMs: 300_000 }) })
  const { value } = await patient.transaction(operation(), async ({ tx }) => {
    await tx.query('select $1::int', [1])
    attempts += 1
    if (attempts === 1) tx.query('select pg_terminate_backend(pg_backend_pid())').catch(() => {})
    return attempts
  })
  expect(value).toBe(2)
})

// pg 8.11 does not know the status of a transaction, so each call asks the server. Its queue is not deprecated.
test.for(afterOldestPg('messages'))(
  'concurrent %s in your own transaction do not overlap, and keep the order of their calls',
  async () => {
    const client = await pool.connect()
    onTestFinished(() => client.release(true))
    await client.query('begin')
    await Promise.all(THREE.map((topic) => once.in(client).outbox.add({ topic, payload: 1 })))
    const { rows } = await client.query('select topic from effectively_once.outbox order by seq')
    expect(rows).toEqual(THREE.map((topic) => ({ topic })))
    expect(overlaps).toBe(0)
  },
)

const mail = once.define('mail', { handler() {} })

test.for<readonly [string, (ref: string) => Promise<unknown>]>([
  ['queries of a guarded pool', (ref) => guarded.query('insert into orders values ($1)', [ref])],
  ['starts of jobs', () => mail.start(operation())],
])('concurrent %s in a work do not overlap', async ([, call]) => {
  const { value } = await once.transaction(operation(), async () => (await Promise.all(THREE.map(call))).length)
  expect([value, overlaps]).toEqual([3, 0])
})
