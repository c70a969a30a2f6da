/** B107: the package does not wait for itself on its pool. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, found, outside } from '../../../../../src/index.ts'
import { tcpProxy } from '../../../../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../../../../support/database.ts'

const POLL = { timeout: 30_000, interval: 10 }
const database = await migratedDatabase()
afterAll(() => database.drop())

function open(url = database.url, answerTimeoutMs?: number, max = 5) {
  const pool = guardedPool(new pg.Pool({ connectionString: url, max, idleTimeoutMillis: 0 }))
  const store = postgres(pool, { acquireTimeoutMs: 60_000, answerTimeoutMs })
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close().then(() => pool.end()))
  const run = (work: () => Promise<unknown>) =>
    once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async () => void (await work()))

  /** Starts eight transactions. Each sends `second` after `finish` has been called. */
  function rush(second: () => Promise<unknown> = () => outside(() => pool.query('select'))) {
    let begun = 0
    const { promise: gate, resolve: proceed } = Promise.withResolvers<void>()
    const work = () => {
      begun += 1
      return gate.then(second)
    }
    const all = Promise.all(Array.from({ length: 8 }, () => run(work)))
    return {
      untilBegun: (count: number) => expect.poll(() => begun, POLL).toBe(count),
      async finish() {
        proceed()
        return new Set((await all).map(({ state }) => state))
      },
    }
  }
  return { pool, store, once, run, rush }
}

/** Each returns the function that gives its connection up. */
const KEEPERS = {
  async listening({ store }: ReturnType<typeof open>) {
    const listener = store.outbox.notifier.listen(() => {})
    onTestFinished(() => listener.close())
    return () => listener.close()
  },
  async 'renewing leases'({ store }: ReturnType<typeof open>) {
    await store.jobs.renew([{ lease: { id: randomUUID(), token: randomUUID(), fence: 1n }, leaseMs: 60_000 }])
    return () => store.jobs.renew([])
  },
}
const ALL_COMMIT = new Set(['succeeded'])

describe.for(Object.entries(KEEPERS))('a connection for %s', ([, keep]) => {
  test('takes the place of a transaction, and gives it back', async () => {
    const shop = open()
    const giveUp = await keep(shop)
    const rush = shop.rush()
    await rush.untilBegun(3)
    await shop.pool.query('select')
    await giveUp()
    await rush.untilBegun(4)
    expect(await rush.finish()).toEqual(ALL_COMMIT)
  })

  test('is given up if a small pool has no other for a query', async () => {
    const shop = open(database.url, undefined, 3)
    await keep(shop)
    const rush = shop.rush()
    await rush.untilBegun(2)
    expect(await rush.finish()).toEqual(ALL_COMMIT)
  })

  test('leaves the spare one to the transactions that run already', async () => {
    const shop = open()
    const rush = shop.rush()
    await rush.untilBegun(4)
    await keep(shop)
    expect(await rush.finish()).toEqual(ALL_COMMIT)
  })
})

test("a worker's listening connection takes no place from waiting requests", async () => {
  const shop = open()
  await shop.once.worker({ kinds: [shop.once.define('mail', { handler() {} })] }).start()
  const listening = "select from pg_stat_activity where datname = current_database() and query like 'listen %jobs%'"
  await expect.poll(async () => (await shop.pool.query(listening)).rowCount, POLL).toBe(1)
  const rush = shop.rush()
  await rush.untilBegun(4)
  expect(await rush.finish()).toEqual(ALL_COMMIT)
})

test('all transactions may wait for once.admin at the same time', async () => {
  const shop = open()
  const act = { actor: 'provider', reason: 'webhook' }
  const rush = shop.rush(() => shop.once.admin.resolve({ providerKey: randomUUID() }, found(1), act))
  await rush.untilBegun(4)
  expect(await rush.finish()).toEqual(ALL_COMMIT)
})

test('a second store on the pool leaves the spare connection too', async () => {
  const shop = open()
  const rush = shop.rush()
  await rush.untilBegun(4)
  const other = createOnce({ store: postgres(shop.pool, { acquireTimeoutMs: 60_000 }), quiet: true })
  const audit = async () => void (await outside(() => shop.pool.query('select')))
  const further = other.transaction({ scope: 'shop', key: randomUUID(), payload: null }, audit)
  await shop.pool.query('select')
  expect(await rush.finish()).toEqual(ALL_COMMIT)
  expect(await further).toMatchObject({ state: 'succeeded' })
})

test.each(['a transaction', 'a statement'])(
  'connections that fell silent together cost at most one call: %s',
  async (kind) => {
    const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
    const { pool, once, store } = open(proxy.through(database.url), 2_000)
    onTestFinished(() => proxy.close())
    const clients = await Promise.all(Array.from({ length: 5 }, () => pool.connect()))
    for (const client of clients) client.on('error', () => {}).release()
    proxy.silence()
    const call = (): Promise<unknown> =>
      kind === 'a statement'
        ? store.jobs.history(randomUUID())
        : once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ now }) => now().then(() => null))
    await call().catch(() => {})
    await call()
    expect(pool.totalCount).toBe(1)
  },
)
