/** A route that writes outside its transaction is reported. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, inject, onTestFinished, test } from 'vitest'
import { guardedPool, outside, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type Warning } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import type { Call, ScenarioOptions } from '../../support/http/adapter.ts'
import { nodeAdapter } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let plain: pg.Pool
let guarded: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  plain = new pg.Pool({ connectionString: database.url })
  guarded = guardedPool(new pg.Pool({ connectionString: database.url }))
  await plain.query(`create table written (name text);
    create function "write"() returns void language sql as $$ insert into written values ('order') $$`)
})
afterAll(async () => {
  await Promise.all([plain.end(), guarded.end()])
  await database.drop()
})

/** Calls a route three times, and returns the reports. */
async function reported(
  handler: (call: Call<pg.PoolClient>) => Promise<unknown>,
  options: ScenarioOptions = {},
  status = 201,
  pool = guarded,
): Promise<readonly string[]> {
  const events: Warning[] = []
  const once = createOnce({ store: postgres(pool), onEvent: (event) => events.push(event) })
  const route = {
    path: '/orders',
    options,
    handler: (call: Call<pg.PoolClient>) => handler(call).then(() => ({ status })),
  }
  const served = await nodeAdapter.serve(once, [route])
  for (let n = 0; n < 3; n++) {
    expect((await send(served.port, { path: '/orders', key: randomUUID(), body: '{}' })).status).toBe(status)
  }
  await served.close()
  return events.map(({ code, message }) => `${code}: ${message}`)
}

const insert = "insert into written values ('order')"

test('a route that answers 2xx and sends nothing in its transaction is reported once, with the line to change', async () => {
  expect(await reported(() => plain.query(insert))).toEqual([
    expect.stringMatching(/^nothing-written: POST \/orders answered 201 .* guardedPool\(new pg\.Pool\(.* joinPool\(/),
  ])
})

test('a route is not reported if it uses tx, the outbox or a guarded pool, declares that it writes nothing, or refuses', async () => {
  expect(await reported(({ once }) => once.tx.query(insert))).toEqual([])
  expect(await reported(({ once }) => once.outbox.add({ topic: 'order.created.v1', payload: null }))).toEqual([])
  expect(await reported(() => guarded.query(insert))).toEqual([])
  expect(await reported(() => Promise.resolve(), { writes: 'none' })).toEqual([])
  expect(await reported(() => Promise.resolve(), {}, 404)).toEqual([])
})

test('a route that has written before is not reported for a request with nothing to change', async () => {
  let requests = 0
  expect(await reported(() => guarded.query(requests++ === 0 ? insert : 'select 1'))).toEqual([])
})

test.each([
  "select count(*) from written where name in ('insert into', lower('A'))",
  '/* update */ with found as (select "name" from written for update) select * from found',
])('a route that only reads is reported: %s', async (read) => {
  const inTransaction = async () => {
    for (const text of ['begin', read, 'commit']) await guarded.query(text)
  }
  for (const handler of [
    ({ once }: Call<pg.PoolClient>) => once.now().then(() => once.tx.query(read)),
    inTransaction,
  ]) {
    expect(await reported(handler)).toEqual([expect.stringMatching(/^nothing-written/)])
  }
})

test.each([
  'select write()',
  'select public."write"()',
  `with made as (${insert} returning name) select * from made`,
  'select 1; truncate written',
])('a route whose write begins like a read is not reported: %s', async (text) => {
  expect(await reported(() => guarded.query(text))).toEqual([])
})

function newPool(connectionString = database.url): pg.Pool {
  const pool = new pg.Pool({ connectionString })
  onTestFinished(() => pool.end())
  return pool
}

/** The reports for a route on `pool` that writes through tx and also calls `use`. */
const reportsWith = (pool: pg.Pool, use: () => Promise<unknown>) =>
  reported(({ once }) => once.tx.query(insert).then(use), {}, 201, pool)

test('a read through the plain pool of the store is not reported, and a refused write is, even if the handler catches it', async () => {
  const pool = newPool()
  expect(await reportsWith(pool, () => pool.query('select 1'))).toEqual([])
  expect(await reported(() => pool.query(insert).catch(() => {}), {}, 500, pool)).toContainEqual(
    expect.stringMatching(/^pool-beside-transaction: A write \(insert into written\) .* was refused/),
  )
})

test('a second pool of the same database is reported, with or without a store of its own', async () => {
  const inner = newPool()
  const second = guardedPool(inner)
  const report = [expect.stringMatching(/^pool-beside-transaction: POST \/orders used a second pool/)]
  expect(await reportsWith(guarded, () => expect(async () => await second.query(insert)).rejects.toThrow())).toEqual(
    report,
  )
  postgres(second)
  expect(await reportsWith(guarded, () => second.query(insert))).toEqual(report)
  expect(await reportsWith(guarded, () => inner.query(insert))).toEqual(report)
})

test('outside(), queries of this package and the pool of another database are not reported', async () => {
  const [pool, other] = [newPool(), newPool(inject('postgresUrl'))]
  postgres(other)
  const own = createOnce({ store: postgres(pool) })
  const mail = own.define('mail', { handler: async () => null })
  const harmless = async () => {
    await outside(() => pool.query(insert))
    await guardedPool(pool).query(insert)
    await own.check()
    await mail.start({ scope: 'shop', key: randomUUID(), payload: null })
    await other.query('select 1')
  }
  expect(await reportsWith(pool, harmless)).toEqual([])
})
