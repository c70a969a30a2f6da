/** The store goes away and comes back, in each phase of a request, on every adapter. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, type TestContext, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import type { Adapter, Call, Reply, ScenarioOptions } from '../../support/http/adapter.ts'
import { nodeAdapter } from '../../support/http/adapters/node.ts'
import { type Answered, send } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { Latch } from '../../support/http/latch.ts'
import { insertOrder, openOrdersDatabase } from '../../support/scenes/orders-database.ts'

/** A database behind a proxy. Each test has its own, so that the tests can wait at the same time. */
async function openOutage({ onTestFinished }: TestContext) {
  const db = await openOrdersDatabase()
  const { hostname: host, port } = new URL(db.url)
  const proxy = await tcpProxy({ target: { host, port: Number(port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(db.url), pipeline: true, max: 6 })
  pool.on('error', () => {})
  const open = () => createOnce({ store: postgres(pool) })
  const once = open()
  onTestFinished(async () => {
    await once.stop({ stopTimeoutMs: 0 })
    await pool.end()
    await proxy.close()
    await db.close()
  })

  const away = () => {
    proxy.refuse()
    proxy.cut()
  }

  const endLeases = () =>
    db.admin.query(
      `update effectively_once.operation set lease_until = lease_until - interval '1 hour' where state = 'processing'`,
    )

  async function serving(
    adapter: Adapter,
    options: ScenarioOptions,
    handler: (call: Call<pg.PoolClient>) => Promise<Reply>,
    run: (post: (key?: string) => Promise<Answered>, key: string) => Promise<void>,
    by: LiveOnce<pg.PoolClient> = once,
  ): Promise<void> {
    const served = await adapter.serve(by, [{ path: '/orders', options, handler }])
    const ownKey = randomUUID()
    try {
      await run((key = ownKey) => send(served.port, { path: '/orders', key, body: '{}' }), ownKey)
    } finally {
      await proxy.pass()
      await served.close()
    }
  }

  return { db, proxy, pool, once, open, away, endLeases, serving }
}

/** An answer that a second run could not produce. */
const unique = (): Reply => ({
  status: 201,
  headers: [['content-type', 'application/json']],
  body: JSON.stringify({ id: randomUUID() }),
})

const MODES = ['atomic', 'run'] as const

async function untilReplayed(post: () => Promise<Answered>): Promise<Answered> {
  let answer = await post()
  await eventually('the answer is stored', async () => {
    if (answer.status >= 400) answer = await post()
    return answer.status < 400
  })
  return answer
}

describe.concurrent.each(ADAPTERS)('$name', (adapter) => {
  test.for(MODES)(
    'SC18 (%s): without a store the handler does not run, and the same key works when it is back',
    async (mode, context) => {
      const { proxy, away, serving } = await openOutage(context)
      let started = 0
      const handler = async () => {
        started += 1
        return unique()
      }
      await serving(adapter, { mode }, handler, async (post) => {
        away()
        const refused = await post()
        expect([refused.status, refused.json()['code']]).toEqual([503, 'STORE_UNAVAILABLE'])
        expect(Number(refused.headers['retry-after'])).toBeGreaterThanOrEqual(1)
        expect(started).toBe(0)
        await proxy.pass()
        expect((await post()).status).toBe(201)
        expect(started).toBe(1)
      })
    },
  )

  test.for(MODES)('%s: after a fail-over one request gets 503, and its retry runs', async (mode, context) => {
    const { pool, serving } = await openOutage(context)
    await serving(
      adapter,
      { mode },
      async () => unique(),
      async (post) => {
        expect((await post(randomUUID())).status).toBe(201)
        const old = await Promise.all([pool.connect(), pool.connect(), pool.connect()])
        for (const client of old) await client.query('set default_transaction_read_only = on')
        for (const client of old) client.release()
        const refused = await post()
        expect([refused.status, refused.json()]).toMatchObject([503, { code: 'REPLICA_REFUSED', retryable: true }])
        expect(Number(refused.headers['retry-after'])).toBeGreaterThanOrEqual(1)
        expect((await post()).status).toBe(201)
      },
    )
  })

  test('SC18 (atomic): the store goes before the commit: 503, nothing is written, and the retry runs', async (context) => {
    const { db, proxy, away, serving } = await openOutage(context)
    let started = 0
    const handler = async ({ once: { tx, key = '' } }: Call<pg.PoolClient>) => {
      await insertOrder(tx, key)
      if (started === 0) away()
      started += 1
      return unique()
    }
    await serving(adapter, {}, handler, async (post, key) => {
      const pending = post()
      await eventually('the handler has worked', () => started === 1)
      // The guard asks whether the commit took place until the store answers.
      await proxy.pass()
      const refused = await pending
      expect(refused.status).toBe(503)
      expect(refused.headers['retry-after']).toBeDefined()
      const answer = await untilReplayed(post)
      expect(answer.headers['idempotent-replayed']).toBeUndefined()
      expect([started, await db.count(key)]).toEqual([2, 1])
    })
  })

  test('SC18 (atomic): the store fails during a query of the handler: 503 replaces its answer, and the retry runs', async (context) => {
    const { db, proxy, away, serving } = await openOutage(context)
    let started = 0
    const handler = async ({ once: { tx, key = '' } }: Call<pg.PoolClient>) => {
      started += 1
      await insertOrder(tx, key)
      if (started > 1) return unique()
      away()
      return await insertOrder(tx, key).then(unique, () => ({ status: 500, body: 'sorry' }))
    }
    await serving(adapter, {}, handler, async (post, key) => {
      const refused = await post()
      expect([refused.status, refused.json()['code']]).toEqual([503, 'STORE_UNAVAILABLE'])
      expect(refused.headers['retry-after']).toBeDefined()
      await proxy.pass()
      expect((await untilReplayed(post)).headers['idempotent-replayed']).toBeUndefined()
      expect([started, await db.count(key)]).toEqual([2, 1])
    })
  })

  test.for([
    ['and the lease goes on', false],
    ['and the lease is over by then', true],
  ])(
    'I1: the store is gone when the work is done: the caller gets its answer, which is stored later, %s',
    async ([, isOver], context) => {
      const { db, proxy, away, endLeases, serving } = await openOutage(context)
      let started = 0
      const handler = async ({ once: { op, key = '' } }: Call<pg.PoolClient>) => {
        started += 1
        await op.transaction('book', ({ tx }) => insertOrder(tx, key).then(() => null))
        away()
        return unique()
      }
      await serving(adapter, { mode: 'run' }, handler, async (post, key) => {
        const first = await post()
        expect(first.status).toBe(201)
        expect(first.headers['idempotent-replayed']).toBeUndefined()
        expect((await post()).json()['code']).toBe('STORE_UNAVAILABLE')
        if (isOver) await endLeases()
        await proxy.pass()
        const again = await untilReplayed(post)
        expect(again.headers['idempotent-replayed']).toBe('true')
        expect(again.text).toBe(first.text)
        expect([started, await db.count(key)]).toEqual([1, 1])
      })
    },
  )
})

test('T6: answers that wait to be stored are bounded; above that the caller gets 503, and a repeat continues', async (context) => {
  const { proxy, away, endLeases, serving } = await openOutage(context)
  const [latch, keys] = [new Latch(), [randomUUID(), randomUUID(), randomUUID()]]
  let started = 0
  const handler = async () => {
    started += 1
    if (started > keys.length) return unique()
    if (started === keys.length) latch.open()
    await latch.wait()
    away()
    return { ...unique(), body: 'x'.repeat(14_000_000) }
  }
  await serving(nodeAdapter, { mode: 'run', responseBytesMax: 16_000_000 }, handler, async (post) => {
    const answers = await Promise.all(keys.map((key) => post(key)))
    expect(answers.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([201, 201, 503])
    await endLeases()
    await proxy.pass()
    const refused = keys[answers.findIndex(({ status }) => status === 503)]
    expect((await untilReplayed(() => post(refused))).status).toBe(201)
    expect(started).toBe(4)
  })
})

test('a process that stops does not wait for a store that is gone, and a repeat continues after the steps', async (context) => {
  const { db, proxy, once, open, away, endLeases, serving } = await openOutage(context)
  let started = 0
  const handler = async ({ once: { op, key = '' } }: Call<pg.PoolClient>) => {
    await op.transaction('book', ({ tx }) => insertOrder(tx, key).then(() => null))
    started += 1
    if (started === 1) away()
    return unique()
  }
  const stopping = open()
  const stopped = async (post: (key?: string) => Promise<Answered>, key: string) => {
    expect((await post()).status).toBe(201)
    await stopping.stop({ stopTimeoutMs: 0 })
    await endLeases()
    await proxy.pass()
    // Retry with the same key: another process can.
    expect((await post()).status).toBe(503)
    const other = await nodeAdapter.serve(once, [{ path: '/orders', options: { mode: 'run' }, handler }])
    const repeat = () => send(other.port, { path: '/orders', key, body: '{}' })
    expect((await untilReplayed(repeat)).status).toBe(201)
    await other.close()
    expect(await db.count(key)).toBe(1)
  }
  await serving(nodeAdapter, { mode: 'run' }, handler, stopped, stopping)
})

test('I1, I5: if an operation is taken over while its owner has no store, the result of the new owner counts', async (context) => {
  const { db, proxy, away, endLeases, serving } = await openOutage(context)
  const handler = async () => unique()
  const losing = async () => {
    away()
    return unique()
  }
  const other = await nodeAdapter.serve(db.once(), [{ path: '/orders', options: { mode: 'run' }, handler }])
  await serving(nodeAdapter, { mode: 'run' }, losing, async (post, key) => {
    const sent = await post()
    await endLeases()
    const stored = await send(other.port, { path: '/orders', key, body: '{}' })
    expect([sent.status, stored.status]).toEqual([201, 201])
    expect(stored.text).not.toBe(sent.text)
    await proxy.pass()
    const again = await untilReplayed(post)
    expect(again.headers['idempotent-replayed']).toBe('true')
    expect(again.text).toBe(stored.text)
  })
  await other.close()
})

test('SC18: without a key too, a store that goes while the handler asks it is 503', async (context) => {
  const { proxy, once, away } = await openOutage(context)
  const handler = async ({ once: { tx } }: Call<pg.PoolClient>) => {
    await insertOrder(tx, 'first')
    away()
    return await insertOrder(tx, 'second').then(unique, () => ({ status: 500, body: 'sorry' }))
  }
  const served = await nodeAdapter.serve(once, [{ path: '/orders', options: { required: false }, handler }])
  try {
    const refused = await send(served.port, { path: '/orders', body: '{}' })
    expect([refused.status, refused.json()['code']]).toEqual([503, 'STORE_UNAVAILABLE'])
  } finally {
    await proxy.pass()
    await served.close()
  }
})

test.concurrent.for([false, true])(
  'an answer that waits for the store is not stored if its step is lost (lease over: %s)',
  async (isOver, context) => {
    const { db, proxy, away, endLeases, serving } = await openOutage(context)
    let books = 0
    const handler = async ({ once: { op } }: Call<pg.PoolClient>) => {
      await op.transaction('book', () => void (books += 1))
      if (books === 1) away()
      return unique()
    }
    await serving(nodeAdapter, { mode: 'run' }, handler, async (post) => {
      expect((await post()).status).toBe(201)
      await db.admin.query('delete from effectively_once.step')
      if (isOver) await endLeases()
      await proxy.pass()
      expect((await untilReplayed(post)).headers['idempotent-replayed']).toBeUndefined()
      expect(books).toBe(2)
    })
  },
)
