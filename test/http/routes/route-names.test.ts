/** A retry that crosses a deploy finds its operation: after a rename, and between releases of this package. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { runMigrations } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import { shippedMigrations } from '../../../src/adapters/stores/postgres/schema/schema.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce } from '../../../src/index.ts'
import { type Database, migratedDatabase } from '../../support/database.ts'
import type { Adapter, Call, ScenarioOptions } from '../../support/http/adapter.ts'
import { nodeAdapter } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { json } from '../flows/scenarios/stage.ts'

let database: Database
let pool: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

interface Release {
  readonly store?: Store<unknown>
  readonly adapter?: Adapter
  readonly options?: ScenarioOptions
}

/** One process of an application. Each run of its handler answers with another payment. */
async function release(path: string, { store = postgres(pool), adapter = nodeAdapter, options }: Release = {}) {
  const once = createOnce({ store, quiet: true })
  const handler = async (call: Call<unknown>) => json(201, { payment: randomUUID(), ref: call.once.operationRef })
  const served = await adapter.serve(once, [{ path, options: { writes: 'none', ...options }, handler }])
  onTestFinished(() => served.close())
  const post = (key: string, id = '7') => send(served.port, { path: path.replace(/:\w+/, id), key, body: '{}' })
  const pay = async (key: string) => {
    const answer = await post(key)
    expect(answer.status).toBe(201)
    return answer.json()
  }
  const status = (ref: unknown) => send(served.port, { method: 'GET', path: `/operations/${String(ref)}` })
  return { post, pay, status }
}

test.each(ADAPTERS)(
  '$name: a renamed parameter keeps the keys, and its value stays in the fingerprint',
  async (adapter) => {
    const key = randomUUID()
    const first = await (await release('/orders/:id/pay', { adapter })).pay(key)
    const renamed = await release('/orders/:orderId/pay', { adapter })
    expect(await renamed.pay(key)).toEqual(first)
    expect((await renamed.post(key, '8')).status).toBe(422)
  },
)

test.each(['atomic', 'run'] as const)(
  'two spellings that start at once agree on one name, in mode %s',
  async (mode) => {
    const options = { mode, whenInProgress: 'wait', waitMs: 60_000 } as const
    const both = [await release(`/${mode}/:a`, { options }), await release(`/${mode}/:b`, { options })]
    const [one, other] = await Promise.all(both.map(({ pay }) => pay('k')))
    expect(one).toEqual(other)
    const { rows } = await pool.query('select name from effectively_once.route where identity = $1', [
      `POST /${mode}/{}`,
    ])
    expect(rows).toHaveLength(1)
    // The same in turn: each finds the record that the other has made.
    for (const [key, order] of [
      ['l', both],
      ['m', both.toReversed()],
    ] as const) {
      expect(await order[0]?.pay(key)).toEqual(await order[1]?.pay(key))
    }
  },
)

test('records under each name from before table file 0015 are found, also by a route that is renamed with the update', async () => {
  const schema = 'earlier'
  await runMigrations(
    pool,
    (await shippedMigrations()).filter(({ version }) => version < 15),
    { schema },
  )
  // This release writes the earlier records here, and needs a function and columns of later table files.
  await pool.query(`alter table ${schema}.operation add member_digests bytea, add links text`)
  await pool.query(`create function ${schema}.sees_records() returns boolean language sql as 'select true'`)
  const store = postgres(pool, { schema })
  const earlier = { store: { ...store, routes: undefined } }
  const before = await release('/orders/:id', earlier)
  const payments = [await before.pay('key-k'), await (await release('/orders/:no', earlier)).pay('key-l')]
  await pool.query(
    `drop function ${schema}.sees_records(); alter table ${schema}.operation drop member_digests, drop links`,
  )
  await store.migrate()
  const after = await release('/orders/:orderId', { store })
  expect([await after.pay('key-k'), await after.pay('key-l')]).toEqual(payments)
})

test('the status resource applies the rules of a renamed route', async () => {
  const { ref } = await (await release('/secret/:id')).pay('k')
  const renamed = await release('/secret/:other', { options: { authorizeReplay: () => false } })
  expect((await renamed.status(ref)).status).toBe(403)
})
