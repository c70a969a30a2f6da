/** Transactions that follow each other on one client. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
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
afterEach(async () => {
  vi.useRealTimers()
  await unblockCommits()
  for (const opened of transactions.splice(0)) opened.abort(new Error('the test is over'))
  for (const pool of pools.splice(0)) await pool.end()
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

/** A pool of one connection, which the transaction `first` holds. */
async function scene(config: pg.PoolConfig) {
  const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
  pools.push(pool)
  const clients: pg.PoolClient[] = []
  pool.on('connect', (client) => clients.push(client))
  const store = postgres(pool)
  const open = async () => {
    const ref = randomUUID()
    const attempt = newAttempt({ scope: 'a', key: ref, payload: 1 })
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
  return { clients, open, first }
}

describe.each([false, true])('with pipeline: %s', (pipeline) => {
  const config = { pipeline }

  test('the next transaction gets the client only after COMMIT is answered', async () => {
    const { first, open } = await scene(config)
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
    const { first, open } = await scene(config)
    const waiting = open()
    await first.opened.tx.query('select 1 / 0').catch(() => {})
    await first.commit().catch(() => {})
    const next = await waiting
    await next.write()
    expect([await next.commit(), await first.count(), await next.count()]).toEqual(['committed', 0, 1])
  })

  test('I1: the next transaction commits once after the previous COMMIT has failed', async () => {
    const { first, open } = await scene(config)
    await insertOrder(first.opened.tx, 'fails')
    const waiting = open()
    await expect(first.commit()).rejects.toMatchObject({ code: 'P0001' })
    const next = await waiting
    await next.write()
    expect([await next.commit(), await first.count(), await next.count()]).toEqual(['committed', 0, 1])
  })

  test('T6: a waiting transaction gives up if the previous COMMIT hangs, and that COMMIT still gets its answer', async () => {
    const { first, open } = await scene(config)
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
    const { first, open } = await scene(config)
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
    const { first, open, clients } = await scene(config)
    await first.commit()
    // It sends nothing, so only the reason for giving it up keeps its idle client from the next caller.
    const unused = await open()
    const waiting = open()
    unused.opened.abort(new Error('cut off'))
    await waiting
    expect(clients).toHaveLength(2)
  })
})
