/** The rules for passing a client from one transaction to the next. The process clock stands still unless a test moves it. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { CHECKOUT_MS } from '../../../../../src/adapters/stores/postgres/connection/client-checkout.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { NewRecord } from '../../../../../src/contracts/store/operation/operation-store.ts'
import { newAttempt } from '../../../../../src/domain/operation/operation.ts'
import {
  insertOrder,
  type OrdersDatabase,
  openOrdersDatabase,
  until,
} from '../../../../support/scenes/orders-database.ts'

let db: OrdersDatabase
let blocker: pg.PoolClient
const pools: pg.Pool[] = []
/** Cut off after each test, so that a failed one does not keep its pool from ending. */
const transactions: { abort(reason: Error): void }[] = []

beforeAll(async () => {
  db = await openOrdersDatabase()
  blocker = await db.admin.connect()
  await db.admin.query(`
    create function at_commit() returns trigger language plpgsql as $$ begin
      perform pg_advisory_xact_lock_shared(1);
      if new.ref = 'fails' then raise 'refused at commit'; end if;
      return null;
    end $$;
    create constraint trigger at_commit after insert on orders deferrable initially deferred
      for each row execute function at_commit()`)
})
beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(async () => {
  vi.useRealTimers()
  await unblockCommits()
  for (const opened of transactions.splice(0)) opened.abort(new Error('the test is over'))
  for (const pool of pools.splice(0)) if (!pool.ending) await pool.end()
})
afterAll(async () => {
  blocker.release()
  await db.close()
})

const blockCommits = () => blocker.query('select pg_advisory_lock(1)')
const unblockCommits = () => blocker.query('select pg_advisory_unlock_all()')
const untilBlocked = () =>
  until(async () => {
    const { rowCount } = await blocker.query(
      'select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))',
    )
    return rowCount === 1
  })

interface Setup {
  readonly config?: pg.PoolConfig
  readonly Pool?: typeof pg.Pool
}

/** A pool of one connection, which the transaction `first` holds. */
async function scene({ config, Pool = pg.Pool }: Setup = {}) {
  const pool = new Pool({ connectionString: db.url, max: 1, ...config })
  pools.push(pool)
  const clients: pg.PoolClient[] = []
  pool.on('connect', (client) => clients.push(client))
  const store = postgres(pool)
  const open = async (scope = 'a') => {
    const ref = randomUUID()
    const attempt = newAttempt({ scope, key: ref, payload: 1 })
    const record: NewRecord = {
      ...attempt,
      fingerprint: { ...attempt.fingerprint, keyId: null },
      state: 'succeeded',
      outcome: '1',
      outcomeVersion: 1,
      retentionMs: 60_000,
    }
    const opened = await store.operations.openGuarded(attempt, {
      gated: true,
      isolation: undefined,
      idleTimeoutMs: 60_000,
    })
    transactions.push(opened)
    const write = () => insertOrder(opened.tx, ref)
    return { ref, opened, write, commit: () => opened.commit(record, []), count: () => db.count(ref) }
  }
  const first = await open()
  await first.write()
  return { pool, clients, open, first }
}

type Scene = Awaited<ReturnType<typeof scene>>

/**
 * Commits `first` while another transaction waits. A listener of the pool would switch the direct passing off, so this reads
 * the count that the pool keeps on each client that it gets back.
 */
async function skipsPool({ first, clients, open }: Scene, meanwhile?: () => unknown): Promise<boolean> {
  const next = open('b').then(
    ({ opened }) => opened,
    () => undefined,
  )
  const started = meanwhile?.()
  expect(await first.commit()).toBe('committed')
  const opened = await next
  const returns: unknown = Reflect.get(clients[0] as object, '_poolUseCount')
  await opened?.rollback()
  await started
  return returns === undefined
}

describe('a client goes back to its pool', () => {
  class Preparing extends pg.Pool {
    override connect(...args: []): Promise<pg.PoolClient> {
      return super.connect(...args)
    }
  }
  const cases: Record<string, Setup & { readonly meanwhile?: (at: Scene) => unknown }> = {
    'if the pool counts uses': { config: { maxUses: 100 } },
    'if a subclass has its own connect': { Pool: Preparing },
    'if the pool is a proxy, which may choose a database for each request': {
      Pool: new Proxy(pg.Pool, { construct: (Pool, [config]) => new Proxy(new Pool(config), {}) }),
    },
    'if connect is wrapped': { meanwhile: ({ pool }) => vi.spyOn(pool, 'connect') },
    'if the pool has a listener for acquire': { meanwhile: ({ pool }) => pool.on('acquire', () => {}) },
    'if the application waits at the pool': { meanwhile: ({ pool }) => pool.query('select 1') },
    'if the pool is ending': { meanwhile: ({ pool }) => pool.end() },
    'after a second outside of it': { meanwhile: () => vi.advanceTimersByTime(CHECKOUT_MS) },
  }
  test.each(Object.entries(cases))('%s', async (_name, setup) => {
    const at = await scene(setup)
    expect(await skipsPool(at, () => setup.meanwhile?.(at))).toBe(false)
  })
})

describe.each([false, true])('with pipeline: %s', (pipeline) => {
  const config = { pipeline }

  test('a client goes straight to a waiting transaction', async () => {
    expect(await skipsPool(await scene({ config }))).toBe(true)
  })

  test('the next transaction gets the client only after COMMIT is answered', async () => {
    const { first, open } = await scene({ config })
    await blockCommits()
    const events: string[] = []
    const next = open().then(() => events.push('next has the client'))
    const committed = first.commit()
    await untilBlocked()
    events.push('COMMIT may end')
    await Promise.all([unblockCommits(), committed, next])
    expect(events).toEqual(['COMMIT may end', 'next has the client'])
  })

  test('I1: the next transaction commits once after a statement of the previous one has failed', async () => {
    const { first, open } = await scene({ config })
    const waiting = open()
    await first.opened.tx.query('select 1 / 0').catch(() => {})
    await first.commit().catch(() => {})
    const next = await waiting
    await next.write()
    expect([await next.commit(), await first.count(), await next.count()]).toEqual(['committed', 0, 1])
  })

  test('I1: the next transaction commits once after the previous COMMIT has failed', async () => {
    const { first, open } = await scene({ config })
    await insertOrder(first.opened.tx, 'fails')
    const waiting = open()
    await expect(first.commit()).rejects.toMatchObject({ code: 'P0001' })
    const next = await waiting
    await next.write()
    expect([await next.commit(), await first.count(), await next.count()]).toEqual(['committed', 0, 1])
  })

  test('T6: a waiting transaction gives up if the previous COMMIT hangs, and that COMMIT still gets its answer', async () => {
    const { first, open } = await scene({ config })
    await blockCommits()
    const committed = first.commit()
    await untilBlocked()
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
    const refused = open().catch((error: unknown) => error)
    await vi.runOnlyPendingTimersAsync()
    vi.useRealTimers()
    expect(await refused).toMatchObject({ code: 'TOO_BUSY' })
    await unblockCommits()
    expect([await committed, await first.count()]).toEqual(['committed', 1])
  })

  test('B105: the previous work can neither write in the next transaction nor end it', async () => {
    const { first, open } = await scene({ config })
    const waiting = open()
    await first.commit()
    const next = await waiting
    await next.write()
    await expect(first.write()).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    first.opened.abort(new Error('too late'))
    await first.opened.rollback()
    expect([await next.commit(), await first.count(), await next.count()]).toEqual(['committed', 1, 1])
  })

  test('B105: a client that was given up as broken does not go to the next caller', async () => {
    const { first, open, clients } = await scene({ config })
    await first.commit()
    // It sends nothing, so only the reason for giving it up keeps its idle client from the next caller.
    const unused = await open()
    const waiting = open()
    unused.opened.abort(new Error('cut off'))
    await waiting
    expect(clients).toHaveLength(2)
  })
})
