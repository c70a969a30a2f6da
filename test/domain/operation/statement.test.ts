/** Failures of `once.statement` that must not look like success, or like an error of the user. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { highestPlaceholder } from '../../../src/adapters/stores/postgres/operation/count-placeholders.ts'
import { createOnce } from '../../../src/index.ts'
import { type OrdersDatabase, openOrdersDatabase, POOLS } from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase

beforeAll(async () => {
  db = await openOrdersDatabase()
})

afterAll(() => db.close())

const scope = ['acme', 'orders.create']
const INSERT = 'insert into orders (ref) values ($1) returning ref'

describe.each(POOLS)('%s pool', (name, config) => {
  const key = (text: string): string => `${name}-${text}`

  test.each(['open', 'failed'])(
    'I2: inside a forgotten transaction that is %s nothing is reported as done',
    async (state) => {
      const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
      const forgotten = await pool.connect()
      await forgotten.query('begin')
      if (state === 'failed') await expect(forgotten.query('select 1 / 0')).rejects.toMatchObject({ code: '22012' })
      forgotten.release()
      const once = createOnce({ store: postgres(pool) })
      const ref = key(`forgotten-${state}`)
      const run = () => once.statement({ scope, key: ref, payload: null }, { text: INSERT, values: [ref] })
      await expect(run()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true })
      expect(await run()).toEqual({ state: 'succeeded', value: [{ ref }], replayed: false })
      expect(await db.count(ref)).toBe(1)
      await pool.end()
    },
  )

  test('a value too few is refused, and not taken from the values of the record', async () => {
    const once = db.once(config)
    const run = once.statement({ scope, key: key('few'), payload: null }, { text: INSERT, values: [] })
    await expect(run).rejects.toThrow(new TypeError('once.statement got 0 values for a text that asks for $1'))
  })

  test('a semicolon that ends the statement is taken', async () => {
    const ref = key('ended')
    const run = db.once(config).statement({ scope, key: ref, payload: null }, { text: `${INSERT} ;\n`, values: [ref] })
    expect(await run).toMatchObject({ value: [{ ref }] })
  })

  test('a value that cannot be sent is reported as it is, and not as an answer that was lost', async () => {
    const circle: { self?: unknown } = {}
    circle.self = circle
    const run = db
      .once(config)
      .statement({ scope, key: key('circle'), payload: null }, { text: 'select $1::json as value', values: [circle] })
    await expect(run).rejects.toThrow(TypeError)
  })
})

test.each([
  ['select 1', 0],
  ['select $1, $12, $2', 12],
  [`select 'US$5', e'it\\'s $6', "a$7" from t -- $8`, 0],
  ['select /* $5 */ $1, $$ $6 $$, $tag$ $7 $$ $tag$, name$8', 1],
  ['select $1::text||$2', 2],
])('placeholders: %s asks for %i', (text, highest) => {
  expect(highestPlaceholder(text)).toBe(highest)
})
