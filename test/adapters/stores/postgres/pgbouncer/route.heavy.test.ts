/** A route cannot run twice, so it must not learn by a failed commit that its pooler loses prepared statements. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())

/** A process with one connection. Its function sends a request, and returns the status of the response. */
function openShop(url: string, on: 'tx' | 'pool'): (status: number) => Promise<number> {
  const pool = guardedPool(new pg.Pool({ connectionString: url, max: 1 }))
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.close().then(() => pool.end()))
  const mail = once.define('mail', { key: (id: string) => id, handler() {} })
  const route = idempotency(
    once,
    { scope: () => 'shop', operation: 'POST /orders', isolation: 'read committed' },
    async (request, { tx }) => {
      const status = Number(await request.text())
      await (on === 'tx' ? tx.query('select 1') : pool.query('select 1'))
      if (status === 201) expect(await mail.add(randomUUID(), { delayMs: 1 })).toBe('started')
      return new Response(null, { status })
    },
  )
  return async (status) => {
    const init = { method: 'POST', headers: { 'idempotency-key': randomUUID() }, body: String(status) }
    return (await route(new Request('http://127.0.0.1/orders', init))).status
  }
}

describe.skipIf(!canStartPgBouncer).for(['tx', 'pool'] as const)('a route that queries on its %s', (on) => {
  test.for([
    ['no statement', undefined],
    ['only the gate', 500],
    ['all but the job', 200],
    ['all statements', 201],
  ] as const)('succeeds on another session of the pooler, which has %s', async ([, othersStatus]) => {
    const bouncer = await startPgBouncer(database.url, { poolSize: 2 })
    onTestFinished(() => bouncer.stop())
    const url = bouncer.through(database.url)
    const post = openShop(url, on)
    expect([await post(201), await post(201)]).toEqual([201, 201])

    const holder = new pg.Client(url)
    await holder.connect()
    onTestFinished(() => holder.end())
    await holder.query('begin')
    const other = openShop(url, on)
    if (othersStatus !== undefined)
      expect([await other(othersStatus), await other(othersStatus)]).toEqual([othersStatus, othersStatus])
    expect([await post(200), await post(201)]).toEqual([200, 201])
  })
})
