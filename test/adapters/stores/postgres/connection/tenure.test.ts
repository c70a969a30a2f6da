/** The rules for passing a client from one transaction to the next. The process clock stands still unless a test moves it. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { TENURE_MS } from '../../../../../src/adapters/stores/postgres/connection/tenure.ts'
import { type PostgresOptions, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { NewRecord } from '../../../../../src/contracts/store/operation.ts'
import { newAttempt } from '../../../../../src/domain/operation/operation.ts'
import { createOnce } from '../../../../../src/index.ts'
import { type Guard, insertOrder, openGuard, until } from '../../../../support/scenes/guard.ts'

let guard: Guard
let blocker: pg.PoolClient
const pools: pg.Pool[] = []
/** Cut off after each test, so that a failed one does not keep its pool from ending. */
const transactions: { abort(reason: Error): void }[] = []

beforeAll(async () => {
  guard = await openGuard()
  blocker = await guard.admin.connect()
  await guard.admin.query(`
    create function at_commit() returns trigger language plpgsql as $$ begin
      if new.ref like 'first%' then perform pg_advisory_xact_lock_shared(1); end if;
      if new.ref like '%fails%' then raise 'refused at commit'; end if;
      return null;
    end $$;
    create constraint trigger at_commit after insert on orders deferrable initially deferred
      for each row execute function at_commit()`)
})
beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(async () => {
  vi.useRealTimers()
  await unblock()
  for (const opened of transactions.splice(0)) opened.abort(new Error('the test is over'))
  for (const pool of pools.splice(0)) if (!pool.ending) await pool.end()
})
afterAll(async () => {
  blocker.release()
  await guard.close()
})

const unblock = () => blocker.query('select pg_advisory_unlock_all()')
const untilBlocked = () =>
  until(async () => {
    const { rowCount } = await blocker.query(
      'select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))',
    )
    return rowCount === 1
  })

interface Setup {
  readonly config?: pg.PoolConfig
  readonly options?: PostgresOptions
  readonly Pool?: typeof pg.Pool
  readonly onConnect?: (client: pg.PoolClient) => void
}

/** One connection, held by the transaction `first`, whose COMMIT will wait for `unblock`. */
async function scene({ config, options, Pool = pg.Pool, onConnect = () => {} }: Setup = {}) {
  const pool = new Pool({ connectionString: guard.url, pipeline: true, max: 1, ...config }).on('connect', onConnect)
  pools.push(pool)
  const store = postgres(pool, options)
  const once = createOnce({ store })
  const open = async (name: string, scope = 'a', idleTimeoutMs = 60_000) => {
    const ref = `${name} ${randomUUID()}`
    const attempt = newAttempt({ scope, key: ref, payload: 1 })
    const record: NewRecord = {
      ...attempt,
      fingerprint: { ...attempt.fingerprint, keyId: null },
      state: 'succeeded',
      outcome: '1',
      outcomeVersion: 1,
      retentionMs: 60_000,
    }
    const opened = await store.operations.open(attempt, { gated: true, isolation: undefined, idleTimeoutMs })
    transactions.push(opened)
    const write = () => insertOrder(opened.tx, ref)
    return { ref, opened, write, commit: () => opened.finish(record, []), count: () => guard.count(ref) }
  }
  const other = options?.transactionsMax === 2 ? await open('other') : undefined
  await pool.query('select 1')
  // The first COMMIT with a caller in line finds out whether there is a pooler.
  const warm = await open('warm')
  await warm.write()
  const next = once.transaction({ scope: 'a', key: randomUUID(), payload: 1 }, () => 1)
  await Promise.allSettled([warm.commit(), next])
  const first = await open('first')
  await first.write()
  await blocker.query('select pg_advisory_lock(1)')
  return { pool, once, store, open, first, other }
}

type Scene = Awaited<ReturnType<typeof scene>>
type Held = Scene['first']

/** Commits `first` while `waiting` is in line, and ends both. */
async function isPassedOn({ first }: Scene, waiting: Promise<Held>): Promise<boolean> {
  let hasClient = false
  const second = waiting.then(
    ({ opened }) => {
      hasClient = true
      return opened.rollback()
    },
    () => {},
  )
  const committed = first.commit()
  await untilBlocked()
  const passed = hasClient
  await unblock()
  expect(await committed).toBe('stored')
  await second
  return passed
}

/** Sends the COMMIT of `first`, and returns its heir. */
async function inherit({ first, open }: Scene) {
  const waiting = open('heir')
  const committed = first.commit().catch((error: unknown) => error)
  return { heir: await waiting, committed }
}

/** The same with a second connection, which becomes free after that. The test moves the timers. */
async function inheritWithFreeClient() {
  const at = await scene({ config: { max: 2 }, options: { transactionsMax: 2, acquireTimeoutMs: 5_000 } })
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
  const inherited = await inherit(at)
  const other = at.other as Held
  await other.opened.rollback()
  return { ...at, ...inherited, free: connectionOf(other) }
}

const passHalfOfWait = () => void vi.advanceTimersByTime(2_500).useRealTimers()
const connectionOf = ({ opened }: Held): pg.Connection => Reflect.get(opened.tx, 'connection')
const isDestroyed = (held: Held) => connectionOf(held).stream.destroyed

test('a client is passed on at COMMIT to the next transaction of the same scope', async () => {
  const at = await scene()
  expect(await isPassedOn(at, at.open('next'))).toBe(true)
})

describe('a client is not passed on at COMMIT', () => {
  class Preparing extends pg.Pool {
    override connect(...args: []): Promise<pg.PoolClient> {
      return super.connect(...args)
    }
  }
  const cases: Record<string, Setup & { readonly meanwhile?: (at: Scene) => unknown }> = {
    'without pipelining': { config: { pipeline: false } },
    'if the announced process id is made up, as by a pooler': {
      onConnect: (client) => Reflect.set(client, 'processID', 0),
    },
    'if the pool counts uses': { config: { maxUses: 100 } },
    'if a subclass has its own connect': { Pool: Preparing },
    'if the pool is a proxy, which may choose a database for each request': {
      Pool: new Proxy(pg.Pool, { construct: (Pool, [config]) => new Proxy(new Pool(config), {}) }),
    },
    'if connect is wrapped': { meanwhile: ({ pool }) => vi.spyOn(pool, 'connect') },
    'if the pool has a listener for acquire': { meanwhile: ({ pool }) => pool.on('acquire', () => {}) },
    'if the application waits at the pool': { meanwhile: ({ pool }) => pool.query('select 1') },
    'if the pool is ending': { meanwhile: ({ pool }) => pool.end() },
    'after the end of its tenure': { meanwhile: () => vi.advanceTimersByTime(TENURE_MS) },
    'to a caller that has used a quarter of its wait': {
      options: { acquireTimeoutMs: 1_900 },
      meanwhile: () => vi.advanceTimersByTime(476),
    },
    'while a statement of the work is unanswered': { meanwhile: ({ first }) => first.opened.tx.query('select 1') },
  }
  test.each(Object.entries(cases))('%s', async (_name, setup) => {
    const at = await scene(setup)
    const waiting = at.open('next')
    const started = setup.meanwhile?.(at)
    expect(await isPassedOn(at, waiting)).toBe(false)
    await started
  })

  test('R61: to another scope', async () => {
    const at = await scene()
    expect(await isPassedOn(at, at.open('next', 'b'))).toBe(false)
  })

  test('to a transaction with a short time limit', async () => {
    const at = await scene()
    expect(await isPassedOn(at, at.open('next', 'a', 9_000))).toBe(false)
  })
})

const OPENINGS: Record<string, (heir: Held) => Promise<unknown>> = {
  'a statement with values': (heir) => heir.write(),
  'a statement without values': ({ opened, ref }) => opened.tx.query(`insert into orders (ref) values ('${ref}')`),
  'a callback': ({ opened, ref }) =>
    new Promise((resolve, reject) => {
      const statement = { name: 'order', text: 'insert into orders (ref) values ($1)', values: [ref] }
      opened.tx.query(statement, (error, result) => (error ? reject(error) : resolve(result)))
    }),
  'the gate alone': (heir) => heir.opened.decide().then(heir.write),
}

describe.each(Object.entries(OPENINGS))('an heir that opens with %s', (_name, start) => {
  test('I1: commits once after the previous record has failed', async () => {
    const at = await scene()
    await guard.once().statement({ scope: 'a', key: at.first.ref, payload: 1 }, { text: 'select 1' })
    const { heir, committed } = await inherit(at)
    await start(heir)
    expect([await committed, await heir.commit()]).toEqual(['lost', 'stored'])
    expect([await at.first.count(), await heir.count()]).toEqual([0, 1])
  })

  test('I1: commits once after the previous COMMIT itself has failed', async () => {
    const at = await scene()
    await insertOrder(at.first.opened.tx, 'fails')
    await unblock()
    const { heir, committed } = await inherit(at)
    await start(heir)
    expect([await committed, await heir.commit()]).toMatchObject([{ code: 'P0001' }, 'stored'])
    expect([await at.first.count(), await heir.count()]).toEqual([0, 1])
  })

  test('T6: gives up if the previous COMMIT hangs, and that COMMIT still gets its answer', async () => {
    const at = await scene({ options: { acquireTimeoutMs: 100 } })
    const { heir, committed } = await inherit(at)
    await expect(start(heir)).rejects.toThrow()
    await expect(heir.opened.verdict()).rejects.toMatchObject({ code: 'TOO_BUSY' })
    await unblock()
    expect(await committed).toBe('stored')
    expect([await at.first.count(), await heir.count(), isDestroyed(at.first)]).toEqual([1, 0, true])
  })

  test('I1: moves to a free connection if the previous COMMIT hangs, and commits once', async () => {
    const { first, heir, committed } = await inheritWithFreeClient()
    const started = start(heir)
    passHalfOfWait()
    await started
    expect(await heir.commit()).toBe('stored')
    await unblock()
    expect(await committed).toBe('stored')
    expect([await first.count(), await heir.count(), isDestroyed(first)]).toEqual([1, 1, true])
  })
})

test('an heir whose first statement cannot be sent gets its verdict after the previous record has failed', async () => {
  const at = await scene()
  await guard.once().statement({ scope: 'a', key: at.first.ref, payload: 1 }, { text: 'select 1' })
  const { heir, committed } = await inherit(at)
  await expect(heir.opened.tx.query('select $1::json', [{ cents: 1n }])).rejects.toThrow(TypeError)
  expect([await committed, await heir.opened.verdict()]).toEqual(['lost', 'claimed'])
})

test('an heir that has moved ignores the answer on its first connection', async () => {
  const { first, heir, committed, free } = await inheritWithFreeClient()
  const written = heir.write()
  free.stream.pause()
  passHalfOfWait()
  await until(async () => free.stream.readableLength > 0)
  await new Promise((resolve) => connectionOf(first).stream.destroy().once('close', resolve))
  expect(await committed).toBe('unresolved')
  await guard.admin.query('select pg_terminate_backend($1, 60000)', [Reflect.get(first.opened.tx, 'processID')])
  free.stream.resume()
  await written
  expect([await heir.commit(), await heir.count()]).toEqual(['stored', 1])
})

test('an heir that has changed its client does not move', async () => {
  const { heir, pool } = await inheritWithFreeClient()
  heir.opened.tx.setTypeParser(pg.types.builtins.INT8, BigInt)
  const answer = heir.opened.tx.query('select $1::int8 as cents', [1])
  passHalfOfWait()
  await Promise.race([answer, new Promise((resolve) => pool.once('release', resolve))])
  await unblock()
  expect((await answer).rows).toEqual([{ cents: 1n }])
})

test('I1: an heir without statements that gives up stores no outcome later', async () => {
  const at = await scene({ options: { acquireTimeoutMs: 100 } })
  const { heir, committed } = await inherit(at)
  await expect(heir.commit()).rejects.toMatchObject({ code: 'TOO_BUSY' })
  await unblock()
  await committed
  const retry = guard.once().transaction({ scope: 'a', key: heir.ref, payload: 1 }, () => 2, { whenInProgress: 'wait' })
  expect(await retry).toMatchObject({ value: 2, replayed: false })
})

test('a COMMIT that is not answered in time cuts the connection of its heir too', async () => {
  const at = await scene({ options: { answerTimeoutMs: 1_000, acquireTimeoutMs: 10_000 } })
  const { heir, committed } = await inherit(at)
  await expect(heir.write()).rejects.toThrow(/Connection terminated/)
  expect([await committed, await heir.opened.rollback()]).toEqual(['unresolved', 'lost'])
})

test('B105: the previous work can neither write in the transaction of its heir nor end it', async () => {
  const at = await scene()
  const { heir, committed } = await inherit(at)
  const written = heir.write()
  const late = at.first.write().catch((error: unknown) => error)
  at.first.opened.abort(new Error('too late'))
  await Promise.all([at.first.opened.rollback(), unblock(), written])
  expect([await late, await committed, await heir.commit()]).toMatchObject([
    { code: 'NOT_A_TRANSACTION' },
    'stored',
    'stored',
  ])
  expect([await at.first.count(), await heir.count()]).toEqual([1, 1])
})

test('B105: a client that was given up as broken does not go to the next caller', async () => {
  const at = await scene()
  const { heir, committed } = await inherit(at)
  const pid: unknown = Reflect.get(heir.opened.tx, 'processID')
  const waiting = at.open('third')
  heir.opened.abort(new Error('cut off'))
  await Promise.all([unblock(), committed])
  const { opened } = await waiting
  await opened.rollback()
  expect(Reflect.get(opened.tx, 'processID')).not.toBe(pid)
})
