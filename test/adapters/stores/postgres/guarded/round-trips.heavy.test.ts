/** A guarded route takes the round trips of a plain transaction: one for each statement, BEGIN and COMMIT. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { countingProxy } from '../../../../support/round-trips.ts'
import { expectOwnAnswers } from './own-answers.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())

test('each form of statement gets its own answer, also after an error, a cursor or query_timeout', async () => {
  const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.close().then(() => pool.end()))
  await expectOwnAnswers(once, pool)
})

describe.for([false, true])('pipeline: %s', (pipeline) => {
  async function open() {
    const proxy = await countingProxy(database.url)
    const pool = guardedPool(new pg.Pool({ connectionString: proxy.url, pipeline }))
    const once = createOnce({ store: postgres(pool), quiet: true })
    onTestFinished(() => once.close().then(() => pool.end()))
    await pool.query('create table if not exists orders (cents int)')

    function route(work: () => Promise<unknown>) {
      const options = { scope: () => 'shop', operation: 'POST /orders' }
      const handle = idempotency(once, options, () => work().then(() => new Response('made')))
      const post = async (key: string = randomUUID()) => {
        const request = new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': key } })
        expect((await handle(request)).status).toBe(200)
      }
      /** The least of several, because the catalog and the counts of repeats take a round trip now and then. */
      async function roundTrips(): Promise<number> {
        const counts: number[] = []
        for (let round = 0; round < 6; round++) counts.push((await proxy.count(post)).roundTrips)
        return Math.min(...counts)
      }
      return { post, roundTrips }
    }
    return { pool, once, route, insert: () => pool.query('insert into orders values ($1)', [42]) }
  }

  test('seven reads and three writes take 12, and each gets its own answer', async () => {
    const { pool, route, insert } = await open()
    const { roundTrips } = route(async () => {
      for (let n = 0; n < 7; n++) expect((await pool.query(`select ${n} as n`)).rows).toEqual([{ n }])
      for (let n = 0; n < 3; n++) expect(await insert()).toMatchObject({ command: 'INSERT', rowCount: 1 })
    })
    expect(await roundTrips()).toBe(12)
  })

  test("the application's own BEGIN and COMMIT take none", async () => {
    const { pool, route } = await open()
    const { roundTrips } = route(async () => {
      const client = await pool.connect()
      for (const text of ['begin', 'insert into orders values (1)', 'commit']) await client.query(text)
      client.release()
    })
    expect(await roundTrips()).toBe(3)
  })

  test('an insert and the start of a job take 4', async () => {
    const { once, route, insert } = await open()
    const kind = once.define('pay', { handler() {} })
    // A due job is announced after the response, and the proxy would count that for the next request.
    const start = () => kind.start({ scope: 'shop', key: randomUUID(), payload: null }, { delayMs: 1 })
    const { roundTrips } = route(() => insert().then(start))
    expect(await roundTrips()).toBe(4)
  })

  test('a single replay does not slow the route for long', async () => {
    const { route, insert } = await open()
    const { post, roundTrips } = route(insert)
    const key = randomUUID()
    await post(key)
    await post(key)
    expect(await roundTrips()).toBe(3)
  })
})
