/**
 * Answers that get lost, through a TCP proxy that fails at a chosen byte, and sessions that are ended or cancelled
 * around COMMIT. The caller's result must be true, and one retry must leave exactly one effect.
 */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { Attempt, NewRecord } from '../../src/contracts/store/operation/operation-store.ts'
import { fingerprint } from '../../src/fingerprint/fingerprint.ts'
import { createOnce, isOnceError, type LiveOnce } from '../../src/index.ts'
import { type TcpProxy, tcpProxy } from '../../tools/services/tcp-proxy.ts'
import {
  insertOrder,
  type OrdersDatabase,
  openOrdersDatabase,
  POOLS,
  until,
} from '../support/scenes/orders-database.ts'

// Most of them wait for answers that never come.
vi.setConfig({ maxConcurrency: 12 })

let db: OrdersDatabase
/** Without any fault, for retries and for looking. */
let sound: LiveOnce<pg.PoolClient>

beforeAll(async () => {
  db = await openOrdersDatabase()
  sound = db.once()
  // COMMIT of these takes its time, so that the fault arrives during it.
  await db.admin.query(`
    create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(0.01); return null; end $$;
    create constraint trigger slow after insert on orders deferrable initially deferred for each row
      when (new.ref like '%_backend %') execute function slow()`)
})

afterAll(() => db.close())

const scope = ['acme', 'lost answers']
type Mode = 'gated' | 'optimistic' | 'statement'
const MODES: readonly Mode[] = ['gated', 'optimistic', 'statement']
/** Long for a statement that is answered, also on a busy machine. */
const ANSWER_MS = 2_500

/** One call on a pool of its own, routed through the proxy. */
interface Faulty {
  readonly proxy: TcpProxy
  run(): Promise<{ value: unknown; replayed: boolean }>
  close(): Promise<void>
}

async function through(config: pg.PoolConfig, mode: Mode, ref: string, acquireTimeoutMs = 30_000): Promise<Faulty> {
  const proxy = await tcpProxy({ target: { port: Number(new URL(db.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(db.url), max: 4, application_name: ref, ...config })
  const once = createOnce({ store: postgres(pool, { answerTimeoutMs: ANSWER_MS, acquireTimeoutMs }) })
  return {
    proxy,
    run: () => runOn(once, mode, ref),
    async close() {
      await proxy.pass()
      await pool.end()
      await proxy.close()
    },
  }
}

async function runOn(
  once: LiveOnce<pg.PoolClient>,
  mode: Mode,
  ref: string,
): Promise<{ value: unknown; replayed: boolean }> {
  const operation = { scope, key: ref, payload: { ref } }
  if (mode === 'statement') {
    const text = 'insert into orders (ref) values ($1) returning id'
    const { value, replayed } = await once.statement<{ id: number }>(operation, { text, values: [ref] })
    return { value: value[0]?.id, replayed }
  }
  const { value, replayed } = await once.transaction(
    operation,
    async ({ tx }) => {
      const { rows } = await insertOrder(tx, ref)
      await tx.query('select 1')
      return rows[0]?.id
    },
    { optimistic: mode === 'optimistic' },
  )
  return { value, replayed }
}

type Told = { readonly value: unknown } | { readonly code: string | undefined; readonly error: unknown }

const told = (call: Promise<{ value: unknown }>): Promise<Told> =>
  call.then(
    ({ value }) => ({ value }),
    (error: unknown) => ({ code: isOnceError(error) ? error.code : undefined, error }),
  )

/** The result is true, and after one retry there is exactly one order and all callers agree on it. */
async function settled(ref: string, mode: Mode, first: Told): Promise<void> {
  const orders = async (): Promise<number[]> => {
    const { rows } = await db.admin.query('select id from orders where ref = $1', [ref])
    return rows.map((row) => row.id)
  }
  if ('value' in first) expect(await orders()).toEqual([first.value])
  else expect(first.error).toMatchObject({ retryable: true })
  let again = await told(runOn(sound, mode, ref))
  // A session that is still open may still hold the key.
  await until(async () => {
    if ('value' in again || again.code !== 'OPERATION_IN_PROGRESS') return true
    again = await told(runOn(sound, mode, ref))
    return false
  })
  expect(again).toEqual({ value: expect.any(Number) })
  expect(await orders()).toEqual('value' in again ? [again.value] : [])
  if ('value' in first) expect(again).toEqual(first)
}

/** Resolves when a session of this application waits for the lock of a transaction whose COMMIT is held back. */
const waitsForLock = (application: string): Promise<void> =>
  until(async () => {
    const waiting = `select from pg_stat_activity
      where datname = current_database() and application_name = $1 and wait_event = 'advisory'`
    return (await db.admin.query(waiting, [application])).rowCount !== 0
  })

/** Bytes that only the last round trip has. */
const lastRoundTrip = (mode: Mode): string => (mode === 'statement' ? 'operation.single' : 'operation.record')
const firstRoundTrip = (mode: Mode): string => (mode === 'statement' ? 'operation.single' : 'begin deferrable')

describe.concurrent.each(POOLS)('%s pool', (name, config) => {
  describe.each(MODES)('%s', (mode) => {
    const refOf = (what: string): string => `${name} ${mode} ${what}`

    test('B47: the connection is cut before the first round trip arrives', async () => {
      const ref = refOf('before begin')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.cutAt(firstRoundTrip(mode))
      void fault.met.then(() => faulty.proxy.pass())
      await settled(ref, mode, await told(faulty.run()))
      expect(fault.count).toBe(1)
      await faulty.close()
    })

    test('B47: the connection is cut after the first round trip has arrived', async () => {
      const ref = refOf('after round trip 1')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.cutAt(firstRoundTrip(mode), { deliver: true })
      void fault.met.then(() => faulty.proxy.pass())
      await settled(ref, mode, await told(faulty.run()))
      expect(fault.count).toBe(1)
      await faulty.close()
    })

    test('B47: the connection is cut before the last round trip arrives', async () => {
      const ref = refOf('before the last round trip')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.cutAt(lastRoundTrip(mode))
      void fault.met.then(() => faulty.proxy.pass())
      await settled(ref, mode, await told(faulty.run()))
      expect(fault.count).toBe(1)
      await faulty.close()
    })

    test('B47, I1: the answer to COMMIT is dropped and the connection reset: the caller gets the outcome', async () => {
      const ref = refOf('answer dropped')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.swallow(lastRoundTrip(mode))
      void fault.met.then(() => faulty.proxy.pass())
      const first = await told(faulty.run())
      expect(first).toEqual({ value: expect.any(Number) })
      await settled(ref, mode, first)
      await faulty.close()
    })

    test('B47, I12: the answer to COMMIT never comes: the caller gets the outcome after answerTimeoutMs', async () => {
      const ref = refOf('answer never')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.swallow(lastRoundTrip(mode), { cut: false })
      void fault.met.then(() => faulty.proxy.pass())
      const first = await told(faulty.run())
      expect(first).toEqual({ value: expect.any(Number) })
      await settled(ref, mode, first)
      await faulty.close()
    })

    test('B47, I1: COMMIT arrives after the client has given up: the verdict is still right', async () => {
      const ref = refOf('late commit')
      const faulty = await through(config, mode, ref)
      const fault = faulty.proxy.hold(lastRoundTrip(mode))
      const running = told(faulty.run())
      await fault.met
      fault.disarm()
      // Without the gate the caller waits for no lock: it tries again, and the late COMMIT meets that record.
      await (mode === 'gated' ? waitsForLock(ref) : running)
      fault.release()
      const first = await running
      expect(first).toEqual({ value: expect.any(Number) })
      await settled(ref, mode, first)
      await faulty.close()
    })

    // It takes all of the bounds one after the other.
    test('I12: a connection that falls silent in the middle is given up within the bounds, and so is a look-up', async () => {
      const ref = refOf('silence')
      const faulty = await through(config, mode, ref, 2_000)
      const fault = faulty.proxy.hold(lastRoundTrip(mode))
      void fault.met.then(() => {
        faulty.proxy.silence()
        faulty.proxy.refuse()
      })
      const first = await told(faulty.run())
      expect(first).toMatchObject({ code: expect.stringMatching(/^(COMMIT_UNRESOLVED|STORE_UNAVAILABLE)$/) })
      // The bytes in the proxy are never delivered, and the session ends.
      await faulty.close()
      await settled(ref, mode, first)
    })
  })

  test.each(['pg_terminate_backend', 'pg_cancel_backend'])(
    'B47, I1: %s around COMMIT: never a wrong verdict, one order after one retry',
    async (end) => {
      const pool = new pg.Pool({ connectionString: db.url, max: 6, ...config })
      const once = createOnce({ store: postgres(pool) })
      const refs = Array.from({ length: 20 }, (_, n) => `${name} ${end} ${n}`)
      let met = 0
      await Promise.all(
        [0, 1, 2, 3].map(async (lane) => {
          for (const ref of refs.filter((_, n) => n % 4 === lane)) {
            const mode = Number(ref.split(' ').at(-1)) % 3 === 0 ? 'optimistic' : 'gated'
            let runs = 0
            const first = await told(
              once.transaction(
                { scope, key: ref, payload: { ref } },
                async ({ tx }) => {
                  runs += 1
                  const { rows } = await insertOrder(tx, ref)
                  const { rows: own } = await tx.query('select pg_backend_pid() as pid')
                  await tx.query('select 1')
                  // Sent now, it arrives somewhere between here and the end of COMMIT.
                  void db.admin.query(`select ${end}($1)`, [own[0].pid]).catch(() => {})
                  if (Number(ref.split(' ').at(-1)) % 2 === 0) await new Promise((resolve) => setImmediate(resolve))
                  return rows[0]?.id
                },
                { optimistic: mode === 'optimistic' },
              ),
            )
            if ('error' in first || runs > 1) met += 1
            if ('error' in first) {
              const { rows } = await db.admin.query('select id from orders where ref = $1', [ref])
              // An error without a code of ours says: rolled back for certain.
              if (first.code === undefined) expect(rows).toEqual([])
            }
            const again = await told(runOn(sound, mode, ref))
            expect(again).toEqual({ value: expect.any(Number) })
            if ('value' in first) expect(again).toEqual({ value: first.value })
            expect(await db.count(ref)).toBe(1)
          }
        }),
      )
      expect(met).toBeGreaterThan(0)
      await pool.end()
    },
  )
})

test.concurrent('COMMIT_UNRESOLVED: thrown if COMMIT stays under way longer than the bound, and the same key is safe', async () => {
  const ref = 'unresolved'
  const faulty = await through({ pipeline: true }, 'gated', ref)
  const hold = faulty.proxy.hold('operation.record')
  void hold.met.then(() => hold.disarm())
  const first = await told(faulty.run())
  expect(first).toMatchObject({
    code: 'COMMIT_UNRESOLVED',
    error: { status: 503, retryable: true, safeNewKey: false },
  })
  expect(await db.count(ref)).toBe(0)
  hold.release()
  await until(async () => (await db.count(ref)) === 1)
  expect(await runOn(sound, 'gated', ref)).toMatchObject({ replayed: true })
  expect(await db.count(ref)).toBe(1)
  await faulty.close()
})

test('control: re-reading without the lock is wrong each time when COMMIT is late; with the lock it is right', async () => {
  const repeats = 30
  const proxy = await tcpProxy({ target: { port: Number(new URL(db.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(db.url), max: repeats, pipeline: true })
  const { operations } = postgres(pool, { answerTimeoutMs: 2_000, acquireTimeoutMs: 60_000, transactionsMax: repeats })
  const readers = new pg.Pool({ connectionString: db.url, max: 4, application_name: 'control' })
  const { operations: direct } = postgres(readers, { transactionsMax: repeats, acquireTimeoutMs: 20_000 })
  const hold = proxy.hold('operation.record')
  const attempts = await Promise.all(
    Array.from({ length: repeats }, async (_, n) => {
      const attempt: Attempt = {
        id: randomUUID(),
        scope: '["control"]',
        token: randomUUID(),
        fingerprint: fingerprint(n),
      }
      const stored = { value: attempt.fingerprint.value, mode: attempt.fingerprint.mode, keyId: null }
      const record: NewRecord = {
        ...attempt,
        fingerprint: stored,
        state: 'succeeded',
        outcomeVersion: 1,
        outcome: '1',
        retentionMs: 60_000,
      }
      const opened = await operations.openGuarded(attempt, { gated: true, idleTimeoutMs: 30_000 })
      await insertOrder(opened.tx, `control ${n}`)
      expect(await opened.commit(record, [])).toBe('unresolved')
      return attempt
    }),
  )
  // The conclusion of a re-read without the lock.
  const naive = await Promise.all(attempts.map((attempt) => direct.lookup(attempt.id)))
  const wrong = naive.filter((record) => record === undefined).length
  const verdicts = Promise.all(attempts.map((attempt) => direct.verifyCommit(attempt, 15_000)))
  await waitsForLock('control')
  hold.release()
  const behind = await verdicts
  expect(behind.filter((verdict) => verdict === 'committed')).toHaveLength(repeats)
  expect(wrong).toBe(repeats)
  const { rows } = await db.admin.query(`select count(*)::int as n from orders where ref like 'control %'`)
  expect(rows[0].n).toBe(repeats)
  await Promise.all([pool.end(), readers.end()])
  await proxy.close()
})
