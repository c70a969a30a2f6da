/**
 * Named statements behind poolers that track them. PgBouncer 1.21+ and Supavisor note a name at its Parse, even if the
 * server skips or refuses that, and end the connection at a second Parse.
 */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { tcpProxy } from '../../../../../tools/services/tcp-proxy.ts'
import { type OrdersDatabase, openOrdersDatabase, POOLS } from '../../../../support/scenes/orders-database.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'

let db: OrdersDatabase
beforeAll(async () => {
  db = await openOrdersDatabase()
})
afterAll(() => db.close())

/** One server session, so that names also survive with a PgBouncer that does not track them. */
async function throughPgBouncer(): Promise<string> {
  const bouncer = await startPgBouncer(db.url, { poolSize: 1 })
  onTestFinished(() => bouncer.stop())
  return bouncer.through(db.url)
}

/** Imitates that rule of Supavisor for one connection. */
async function throughSupavisor(): Promise<string> {
  const proxy = await tcpProxy({ target: { port: Number(new URL(db.url).port) } })
  onTestFinished(() => proxy.close())
  const names = new Set<string>()
  proxy.cutAt((packet) => {
    // The startup message has no type, and begins with a zero.
    for (let at = 0; at < packet.length && packet[at] !== 0; at += 1 + packet.readInt32BE(at + 1)) {
      const type = packet.toString('latin1', at, at + 1)
      const name = packet.toString('utf8', at + 5, packet.indexOf(0, at + 5))
      if (type === 'C') names.delete(name.slice(1))
      if (type !== 'P' || name === '') continue
      if (names.has(name)) return true
      names.add(name)
    }
    return false
  })
  return proxy.through(db.url)
}

const STATEMENTS = {
  'with values': { name: 'answer', text: 'select $1::int as n', values: [7] },
  'without values': { name: 'answer', text: 'select 7 as n' },
}
const POOLERS = { PgBouncer: throughPgBouncer, Supavisor: throughSupavisor }

describe.skipIf(!canStartPgBouncer).each(Object.entries(POOLERS))('behind %s', (pooler, through) => {
  const cases = POOLS.flatMap(([pool, config]) =>
    Object.entries(STATEMENTS).map(([kind, statement]) => [pool, kind, statement, config] as const),
  )

  test.each(cases)(
    '%s pool: a named statement %s works after a refused repeat',
    async (name, kind, statement, config) => {
      const pool = new pg.Pool({ connectionString: await through(), max: 1, ...config })
      onTestFinished(() => pool.end())
      let connects = 0
      pool.on('connect', () => (connects += 1))
      const once = createOnce({ store: postgres(pool) })
      const operation = (key: string) => ({ scope: `${pooler} ${name} ${kind}`, key, payload: null })
      const run = (key: string) =>
        once.transaction(operation(key), async ({ tx }) => (await tx.query(statement)).rows[0].n, { attemptsMax: 1 })
      await once.transaction(operation('a'), () => 7)

      expect(await run('a')).toMatchObject({ value: 7, replayed: true })
      expect((await pool.query(statement)).rows).toEqual([{ n: 7 }])
      // Now the connection knows the name.
      expect(await run('a')).toMatchObject({ value: 7, replayed: true })
      expect(await run('b')).toMatchObject({ value: 7, replayed: false })
      expect(connects).toBe(1)
    },
  )
})
