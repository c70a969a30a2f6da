/** A loser that is refused while the winner works, and looks for an outcome only when the winner has finished. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase, POOLS } from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase

beforeAll(async () => {
  db = await openOrdersDatabase()
})

afterAll(() => db.close())

test.each(POOLS)(
  'SC2: %s pool: a loser whose winner finishes between refusal and look-up gets the outcome, not "in progress"',
  async (name, config) => {
    const proxy = await tcpProxy({ target: { port: Number(new URL(db.url).port) } })
    const pool = new pg.Pool({ connectionString: proxy.through(db.url), max: 4, ...config })
    const operation = { scope: 'loser', key: name, payload: null }
    const { promise: working, resolve: started } = Promise.withResolvers<void>()
    const { promise: mayFinish, resolve: finish } = Promise.withResolvers<void>()
    const winner = db.once().transaction(operation, async ({ tx }) => {
      const { rows } = await insertOrder(tx, name)
      started()
      await mayFinish
      return rows[0]?.id
    })
    await working
    const lookUp = proxy.hold('operation.lookup')
    const loser = createOnce({ store: postgres(pool) }).transaction(operation, ({ tx }) => insertOrder(tx, name))
    await lookUp.met
    finish()
    const { value } = await winner
    lookUp.release()
    expect(await loser).toMatchObject({ value, replayed: true })
    expect(await db.count(name)).toBe(1)
    await pool.end()
    await proxy.close()
  },
)
