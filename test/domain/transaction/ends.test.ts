/** The table of ends in src/domain/transaction/README.md: the same fault in every kind of transaction. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { KINDS, type Work } from './kinds.ts'

let db: OrdersDatabase
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>
const clients = new Set<pg.PoolClient>()

beforeAll(async () => {
  db = await openOrdersDatabase()
  pool = new pg.Pool({ connectionString: db.url, pipeline: true })
  pool.on('error', () => {}).on('connect', (client) => clients.add(client))
  once = createOnce({ store: postgres(pool), quiet: true })
  await db.admin.query(`
    create table fatal (n int);
    create function die() returns trigger language plpgsql as $$ begin
      perform pg_terminate_backend(pg_backend_pid()), pg_sleep(10);
    end $$;
    create constraint trigger die after insert on fatal initially deferred for each row execute function die()`)
})

afterAll(async () => {
  await pool.end()
  await db.close()
})

const CONFLICT = "do $$ begin raise exception 'conflict' using errcode = '40001'; end $$"
const DISCONNECT = 'select pg_terminate_backend(pg_backend_pid()), pg_sleep(10)'
const never = () => new Promise(() => {})

/** The driver's own client, which does not have the checks of `tx`. */
const clientOf = (tx: pg.PoolClient) =>
  [...clients].find((client) => Reflect.get(client, 'processID') === Reflect.get(tx, 'processID'))

test.each([
  ['conflicts', undefined, 10, CONFLICT],
  ['conflicts', 3, 3, CONFLICT],
  ['lost connections', undefined, 3, DISCONNECT],
])('after %s, once.transaction with attemptsMax %s gives up at run %i', async (_name, attemptsMax, last, fault) => {
  let runs = 0
  const work: Work<pg.PoolClient> = ({ tx }) => {
    runs += 1
    return tx.query(fault)
  }
  const running = once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, work, { attemptsMax })
  await expect(running).rejects.toMatchObject({ code: fault === CONFLICT ? '40001' : 'STORE_UNAVAILABLE' })
  expect(runs).toBe(last)
})

describe.each(KINDS)('$name', ({ run, retries, hasRecord }) => {
  /** Each run inserts an order, and the first `times` runs then meet the fault. */
  async function meet(fault: Work<pg.PoolClient>, times = 1) {
    const ref = randomUUID()
    let runs = 0
    const end = await run(once, async (context) => {
      await insertOrder(context.tx, ref)
      runs += 1
      if (runs <= times) await fault(context)
    })
    return { end, orders: await db.count(ref) }
  }
  const failsWith = (code: string) => ({ end: expect.stringContaining(code), orders: 0 })
  const triedAgain = retries ? { end: 'done', orders: 1 } : failsWith('STORE_UNAVAILABLE')

  test('R13: a conflict that the work catches is still a conflict', async () => {
    expect(await meet(({ tx }) => tx.query(CONFLICT).catch(() => {}))).toEqual(triedAgain)
  })

  test('R13: a conflict that the work turns into an error of its own is still a conflict', async () => {
    expect(await meet(({ tx }) => tx.query(CONFLICT).catch(() => Promise.reject(new Error('no'))))).toEqual(triedAgain)
  })

  test('B47: a lost connection is not a failure of the work', async () => {
    expect(await meet(({ tx }) => tx.query(DISCONNECT))).toEqual(triedAgain)
  })

  test('B47: a connection that is lost in every try ends as STORE_UNAVAILABLE', async () => {
    expect(await meet(({ tx }) => tx.query(DISCONNECT), Infinity)).toEqual(failsWith('STORE_UNAVAILABLE'))
  })

  test('B47, I1: a COMMIT without an answer is not taken for a commit', async () => {
    const expected = hasRecord ? triedAgain : failsWith('COMMIT_UNRESOLVED')
    expect(await meet(({ tx }) => tx.query('insert into fatal values (1)'))).toEqual(expected)
  })

  test('I1: a work that rolls its transaction back is not reported as done', async () => {
    expect(await meet(({ tx }) => clientOf(tx)?.query('rollback'))).toEqual(failsWith('NOT_A_TRANSACTION'))
  })

  test('I1: a work that catches the error of a statement is not reported as done', async () => {
    expect(await meet(({ tx }) => tx.query('select 1 / 0').catch(() => {}))).toEqual(failsWith('NOT_A_TRANSACTION'))
  })

  test('I12: a work whose first statement outlasts its time is aborted, and is not run again', async () => {
    const signals: AbortSignal[] = []
    const slow: Work<pg.PoolClient> = ({ tx, signal }) => {
      signals.push(signal)
      return tx.query('select pg_sleep($1)', [1]).then(never)
    }
    expect(await run(once, slow, { timeoutMs: 100 })).toContain('TOO_BUSY')
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
  })

  test('a repeat that catches its refusal and hangs is still a repeat, if there is a record', async () => {
    const own = createOnce({ store: memory(), quiet: true })
    const key = randomUUID()
    expect(await run(own, ({ tx }) => tx.put('a', 1), { key })).toBe('done')
    const end = await run(own, ({ tx }) => (async () => tx.put('a', 2))().then(never, never), { key, timeoutMs: 100 })
    expect(end).toMatch(hasRecord ? /^(done|duplicate)$/ : /TOO_BUSY/)
  })

  test('I6: once.in(tx) joins the transaction in the memory store', async () => {
    const store = memory()
    const own = createOnce({ store, quiet: true })
    expect(await run(own, ({ tx }) => own.in(tx).outbox.add({ topic: 'a', payload: 1 }))).toBe('done')
    expect((await store.outbox.read(0, [], 10, 10_000)).rows).toHaveLength(1)
  })
})

test('a step whose process stops is aborted and rolled back, even if its work never ends', async () => {
  const store = memory()
  const own = createOnce({ store, quiet: true })
  let signal: AbortSignal | undefined
  const running = own.run({ scope: 'kinds', key: 'stop', payload: null }, (op) =>
    op.transaction('step', async (context) => {
      context.tx.put('a', 1)
      signal = context.signal
      void own.stop({ stopTimeoutMs: 0 })
      await never()
    }),
  )
  await expect(running).rejects.toMatchObject({ code: 'LEASE_LOST' })
  expect([signal?.aborted, store.database.data.size]).toEqual([true, 0])
})
