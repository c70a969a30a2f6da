/** Classes of failures from the field that cross several parts of the package. */
import type pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { LiveOnce } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { type OrdersDatabase, openOrdersDatabase, until } from '../support/scenes/orders-database.ts'

let db: OrdersDatabase
let once: LiveOnce<pg.PoolClient>

beforeAll(async () => {
  db = await openOrdersDatabase()
  // On a busy machine the last of hundreds at once waits long.
  once = db.once({}, { acquireTimeoutMs: 60_000 })
})
afterAll(() => db.close())

const SCHEMA = 'effectively_once'
afterEach(async () => {
  await db.admin.query(`truncate ${SCHEMA}.outbox, ${SCHEMA}.outbox_parked`)
})
const delivery = (key: string) => ({ scope: ['hooks', 'paid'], key, payload: { event: key } })

async function counted(table: string, where = 'true'): Promise<number> {
  const { rows } = await db.admin.query(`select count(*)::int as n from ${SCHEMA}.${table} where ${where}`)
  return rows[0].n
}

test.each([['purge first'], ['recovery first']])(
  'B102: leases that ended an hour ago are recovered and nothing undelivered is removed, %s',
  async (order) => {
    const own = db.once()
    let runs = 0
    const name = `recovered.${order.split(' ')[0]}`
    const make = (from: LiveOnce<pg.PoolClient>) =>
      from.define<{ event: string }, Promise<number>>(name, {
        version: 1,
        handler: (op) =>
          op.transaction('book', () => {
            runs += 1
            return Promise.resolve(runs)
          }),
      })
    const kind = make(own)
    await kind.start(delivery(`${order} leased`))
    await kind.start(delivery(`${order} pending`))
    await own.transaction(delivery(`${order} message`), async ({ outbox }) => {
      await outbox.add({ topic: order, payload: 1 })
    })
    // An owner that died an hour ago.
    const claimed = await postgres(db.admin).jobs.claimDue(
      [{ kind: name, version: 1, leaseMs: 1_000, claimsMax: 5 }],
      1,
    )
    expect(claimed.claimed).toHaveLength(1)
    await db.admin.query(
      `update ${SCHEMA}.operation set due_at = due_at - interval '1 hour', lease_until = lease_until - interval '1 hour' where state = 'processing'`,
    )
    const before = [await counted('operation', `state = 'processing'`), await counted('outbox')]
    const purge = async () => {
      await own.admin.purge({ historyMs: 0 })
    }
    if (order === 'purge first') {
      await purge()
      expect([await counted('operation', `state = 'processing'`), await counted('outbox')]).toEqual(before)
    }
    const worker = own.worker({ kinds: [kind], pollMs: 10 })
    await worker.start()
    await worker.drain()
    await worker.stop()
    await purge()
    expect(runs).toBe(2)
    expect(await kind.start(delivery(`${order} leased`))).toBe('exists')
    const broker = memoryBroker()
    const queue = broker.queue('all', { topics: ['#'] })
    const relay = own.relay({ broker })
    await relay.start()
    await relay.drain(AbortSignal.timeout(60_000))
    await relay.stop()
    expect(queue.length).toBe(1)
  },
)

test('B103: a snapshot held open elsewhere stops neither claims nor the relay, and removed rows do not come back', async () => {
  const reader = await db.admin.connect()
  try {
    await reader.query('begin isolation level repeatable read')
    await reader.query(`select count(*) from ${SCHEMA}.outbox`)
    const broker = memoryBroker()
    const queue = broker.queue('all', { topics: ['#'] })
    const relay = once.relay({ broker })
    const kind = once.define('beside.snapshot', { version: 1, handler: async (_op, payload: number) => payload })
    const worker = once.worker({ kinds: [kind], pollMs: 10 })
    await relay.start()
    await worker.start()
    const keys = Array.from({ length: 500 }, (_, at) => `snapshot-${at}`)
    await Promise.all(
      keys.map((key) =>
        once.transaction({ scope: ['snapshot'], key, payload: 1 }, async ({ outbox }) => {
          await outbox.add({ topic: 'beside', payload: key })
        }),
      ),
    )
    await Promise.all(keys.slice(0, 100).map((key, at) => kind.start({ scope: ['jobs'], key, payload: at })))
    await relay.drain(AbortSignal.timeout(60_000))
    await worker.drain({ signal: AbortSignal.timeout(60_000) })
    expect([await counted('outbox'), queue.length]).toEqual([0, keys.length])
    expect(await counted('operation', `kind = 'beside.snapshot' and state = 'succeeded'`)).toBe(100)
    await Promise.all([relay.stop(), worker.stop()])
    await reader.query('commit')
  } finally {
    reader.release()
  }
})

test('B104: a thousand quarantined messages are listed in pages, stay outside the hot table through a purge, and go back in bulk with an audit', async () => {
  const broker = memoryBroker()
  broker.queue('hooks', { topics: ['#'] })
  const { outbox, inbox } = postgres(db.admin)
  const publisher = db.once()
  const added = Array.from({ length: 1_000 }, (_, at) => ({ topic: 'dead.v1', payload: { at } }))
  await publisher.transaction(delivery('thousand'), async (context) => {
    await context.outbox.add(added)
  })
  const relay = publisher.relay({ broker })
  await relay.start()
  await relay.drain(AbortSignal.timeout(60_000))
  await relay.stop()
  const refusing = once.consumer({
    name: 'thousand',
    source: broker.source('hooks'),
    decode: 'bytes',
    identify: ({ messageId }) => ({ id: messageId ?? '', source: 'thousand' }),
    attemptsMax: 1,
    handle: () => Promise.reject(new Error('never')),
  })
  await refusing.start()
  await until(async () => (await counted('inbox_quarantine', `consumer = 'thousand'`)) === 1_000)
  await refusing.stop()
  expect([
    await counted('inbox_waiting', `consumer = 'thousand'`),
    await counted('inbox', `consumer = 'thousand'`),
  ]).toEqual([0, 0])

  await db.admin.query(`update ${SCHEMA}.inbox_quarantine set quarantined_at = quarantined_at - interval '1 year'`)
  await once.admin.purge({ historyMs: 0 })
  const ids: string[] = []
  for (let after: string | undefined; ; after = ids.at(-1)) {
    const page = await inbox.listQuarantine({ consumer: 'thousand', limit: 300, after })
    if (page.length === 0) break
    ids.push(...page.map(({ id }) => id))
  }
  expect(new Set(ids).size).toBe(1_000)
  expect(await inbox.listQuarantine({ consumer: 'somebody else', limit: 10 })).toEqual([])

  const act = { actor: 'ann', reason: 'the handler was mended', override: false }
  expect(new Set(await inbox.redrive(ids, act))).toEqual(new Set(['redriven']))
  expect(new Set(await inbox.redrive(ids, act))).toEqual(new Set(['absent']))
  expect([
    await counted('inbox_quarantine', `consumer = 'thousand'`),
    await counted('inbox_waiting', `consumer = 'thousand'`),
  ]).toEqual([0, 1_000])
  expect(await counted('audit', `actor = 'ann'`)).toBe(1_000)
  expect((await outbox.pending()).oldestMs).toBeNull()
}, 180_000)
