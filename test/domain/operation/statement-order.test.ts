/** The first statement of a work travels with the gate, and the others wait for its answer. Their order must not change. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type OrdersDatabase, openOrdersDatabase, POOLS } from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase
beforeAll(async () => {
  db = await openOrdersDatabase()
})
afterAll(() => db.close())

/** Each statement appends its letter to a setting of the transaction. */
const append = (letter: string) => ({
  text: `select set_config('test.order', concat(current_setting('test.order', true), $1::text), true)`,
  values: [letter],
})

/** Passes a copy of each statement to the driver. */
class Tracing extends pg.Client {}
Reflect.set(Tracing.prototype, 'query', function (this: pg.Client, statement: { text?: string }, ...rest: unknown[]) {
  const copy = statement.text === undefined ? statement : { ...statement }
  return Reflect.apply(Reflect.get(pg.Client.prototype, 'query'), this, [copy, ...rest])
})

async function orderOf(config: pg.PoolConfig, work: (tx: pg.PoolClient) => Promise<unknown>): Promise<unknown> {
  const { value } = await db.once(config).transaction({ scope: 'a', key: randomUUID(), payload: 1 }, async ({ tx }) => {
    await work(tx)
    return (await tx.query(`select current_setting('test.order') as letters`)).rows[0].letters
  })
  return value
}

describe.each(POOLS)('%s pool', (_name, config) => {
  test('a statement from the callback of the first one runs after those that were sent before it', async () => {
    // Three overlapping statements fill the queue of pg, which pg deprecates with one notice per process.
    using warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    const work = (tx: pg.PoolClient) =>
      new Promise((resolve) => {
        tx.query(append('a'), () => tx.query(append('c'), resolve))
        tx.query(append('b'), () => {})
      })
    expect(await orderOf(config, work)).toBe('abc')
    expect(warned.mock.calls.filter(([text]) => !String(text).includes('already executing a query'))).toEqual([])
  })

  test('the first statement runs first if a tracing wrapper copies the arguments of query', async () => {
    const work = (tx: pg.PoolClient) => Promise.all([tx.query(append('a')), tx.query(append('b'))])
    expect(await orderOf({ ...config, Client: Tracing }, work)).toBe('ab')
  })
})
