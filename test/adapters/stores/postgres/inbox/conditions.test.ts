/** Conditions that several statements of the inbox repeat. Each copy is tested. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import * as marksSql from '../../../../../src/adapters/stores/postgres/inbox/marks.sql.ts'
import { messageColumns, sharedColumns } from '../../../../../src/adapters/stores/postgres/inbox/rows.ts'
import * as waitingSql from '../../../../../src/adapters/stores/postgres/inbox/waiting.sql.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { ClaimedDue } from '../../../../../src/contracts/store/inbox/inbox-store.ts'
import { deliveryOf, markOf, waitingOf } from '../../../../../tools/conformance/store/inbox-setup.ts'
import { type OrdersDatabase, openOrdersDatabase } from '../../../../support/scenes/orders-database.ts'

const marks = marksSql.statements('effectively_once')
const waiting = waitingSql.statements('effectively_once')

let db: OrdersDatabase
let pool: pg.Pool
let inbox: ReturnType<typeof postgres>['inbox']

beforeAll(async () => {
  db = await openOrdersDatabase()
  pool = new pg.Pool({ connectionString: db.url })
  inbox = postgres(pool).inbox
})

afterAll(async () => {
  await pool.end()
  await db.close()
})

async function session(first: string): Promise<pg.Client> {
  const client = new pg.Client(db.url).on('error', () => {})
  await client.connect()
  onTestFinished(() => client.end())
  await client.query(first)
  return client
}

describe('gates', () => {
  let locks = 0
  function values(stopKey: string | null = null) {
    const mark = markOf()
    const batch = { ids: [mark.id], messageIds: ['m'], fingerprints: [mark.fingerprint], sources: [''] }
    const limits = { retentionMs: 1_000, idleTimeoutMs: '77000', lockTimeoutMs: '2000' }
    locks += 1
    return {
      ...mark,
      ...batch,
      ...limits,
      memberDigests: null,
      lockHigh: 1,
      lockLow: locks,
      stopKey,
      stopKeys: [stopKey],
      claimed: false,
    }
  }
  const SINGLE = ['mark', 'markFirst', 'markOverride'] as const
  const ALL = [...SINGLE, 'markMany', 'markManyFirst'] as const

  test.each(ALL)('B105: %s ends the session if BEGIN did not run', async (gate) => {
    const client = await session('select')
    await expect(client.query(marks[gate](values()))).rejects.toThrow()
    await expect(client.query('select')).rejects.toThrow()
  })

  test.each(ALL)('%s bounds a silent owner, and keeps the application’s lock limit', async (gate) => {
    const client = await session("begin deferrable; set local lock_timeout = '9s'")
    await client.query(marks[gate](values()))
    const { rows } = await client.query("select name, setting from pg_settings where name like '%timeout'")
    expect(rows).toContainEqual({ name: 'lock_timeout', setting: '9000' })
    expect(rows).toContainEqual({ name: expect.stringContaining('transaction'), setting: '77000' })
  })

  test.each(SINGLE)('B79: %s does not wait for a busy message', async (gate) => {
    const statement = marks[gate](values())
    await (await session('begin deferrable')).query(statement)
    await expect((await session('begin deferrable')).query(statement)).rejects.toMatchObject({ code: '23502' })
  })

  test.each(['markFirst', 'markOverride', 'markManyFirst'] as const)('I8: %s skips a stopped key', async (gate) => {
    await inbox.wait([waitingOf(markOf(), { delivery: deliveryOf({ orderingKey: gate }) })])
    const client = await session('begin deferrable')
    expect((await client.query(marks[gate](values(gate)))).rows).toMatchObject([{ marks: '0' }])
    expect((await client.query(marks[gate](values('free')))).rows).toMatchObject([{ marks: '1' }])
  })
})

test.each([
  [
    'wait',
    waiting.wait({
      ...messageColumns([waitingOf(markOf())]),
      ...sharedColumns([]),
      memberDigests: null,
      dueInMs: [0],
      sleeps: [],
      wakes: [],
    }),
  ],
  ['waitingFingerprints', waiting.waitingFingerprints({ fingerprints: [], ids: [randomUUID()] })],
])('%s limits its wait for locks', async (_name, statement) => {
  const client = await session('begin')
  await client.query(statement)
  expect((await client.query('show lock_timeout')).rows).toEqual([{ lock_timeout: '2s' }])
})

test.each([undefined, 100])(
  'I8, I14, B77: only rows that may run are claimed or suspected (among: %s)',
  async (among) => {
    const consumer = randomUUID()
    const own = () => markOf('a', { consumer })
    const [free, excepted] = [own(), own()]
    const delivery = deliveryOf({ orderingKey: 'k' })
    await inbox.wait([
      waitingOf(own(), { delivery, dueInMs: 600_000 }),
      waitingOf(own(), { delivery }),
      waitingOf(own(), { reason: 'no-handler' }),
      waitingOf(markOf()),
      waitingOf(excepted),
      waitingOf(free),
    ])
    const filter = { consumer, types: ['other'], headsOnly: true, except: [excepted.id], among }
    const options = { ...filter, owner: randomUUID(), limit: 100, leaseMs: 600_000 }
    const claimed = [{ claim: { id: free.id, attempts: 2 } }]
    expect(await inbox.claimDue(options)).toMatchObject({ claimed, suspects: false })

    await pool.query('update effectively_once.inbox_waiting set owner = $1', [randomUUID()])
    expect(await inbox.claimDue(options)).toEqual({ claimed: [], suspects: false })
    expect(await inbox.claimSuspect(options)).toBeUndefined()

    await pool.query('update effectively_once.inbox_waiting set due_at = now() where id = $1', [free.id])
    expect(await inbox.claimDue(options)).toEqual({ claimed: [], suspects: true })
    expect(await inbox.claimSuspect(options)).toMatchObject({ claim: { id: free.id, attempts: 3 } })
  },
)

test('a row that was prefetched and goes back stays before newer rows', async () => {
  const consumer = randomUUID()
  const [older, newer] = [markOf('a', { consumer }), markOf('a', { consumer })]
  for (const mark of [older, newer]) await inbox.wait([waitingOf(mark)])
  const options = { consumer, owner: randomUUID(), limit: 1, leaseMs: 600_000, headsOnly: true, except: [] }
  const prefetch = { owner: randomUUID(), limit: 1, bytesMax: 1_000_000, perKey: 1 }
  const { claimed }: ClaimedDue = await inbox.claimDue({ ...options, prefetch })
  const claims = claimed.map(({ claim }) => claim)
  expect(claims).toMatchObject([{ id: older.id, uncounted: true }])
  await inbox.release(claims, 0)
  expect((await inbox.claimDue(options)).claimed).toMatchObject([{ claim: { id: older.id } }])
})
