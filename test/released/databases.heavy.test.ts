/**
 * Whole PostgreSQL databases as the builds of earlier releases wrote them: each is loaded into the tables of its release, migrated,
 * and used by today's code.
 */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLedger, transfer } from '../../src/adapters/ledger/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { createDatabase, type Database } from '../support/database.ts'
import { loadPostgres } from '../support/frozen/postgres.ts'
import { firstInCi } from '../support/sized.ts'
import { databaseCases, ownEncryptionCase } from './database.cases.ts'
import { ACT, AGE_MS, jobOf, type Loaded, operation, shopOn } from './shop.ts'

const STATES_SINCE_040 = [
  ['each format of waits and signals', "step having array_agg(result_version::int) @> '{2003, 2004, 3003, 3004}'"],
  ['a job that waits', 'operation where waits_until = due_at'],
  ['a job that waits for its provider', 'operation where waiting_since is not null and failures > 0'],
  ['a replaced job with a compensation', 'operation where compensates and kind_version < 0'],
  ['a replaced job that needs a replay', "operation where replaced_by is not null and state = 'processing'"],
  ['a key with several unfinished runs', 'job_latest where cardinality(earlier) > 0'],
  ['a kind that its provider held back', "control where name = 'limited' and next_at > now() - interval '9 minutes'"],
  ['a taken place of a limited kind', 'control where cardinality(running) > 0'],
  ["the position of Debezium's slot", 'outbox_slot'],
]

const STATES_SINCE_050 = [
  ['each format of time-outs that keep a signal open', "step having array_agg(result_version::int) @> '{2005, 3005}'"],
  ['a step in a loop', "step where name = 'round::2'"],
  ['a job that waits for its turn', 'operation where lined_at = due_at'],
  ['the hold of a scope', "control where part = 'scope'"],
]

const STATES_SINCE_060 = [
  ['a job in doubt after a restore', "step where name = '#restored' and result_version = 2006"],
  ['a message in doubt after a restore', 'doubt'],
  ['a child with its parent', 'operation where parent_start_ms is not null'],
  ['the causes of a job', 'operation where causes is not null'],
  ['the claim of a payment', "operation where scope like '%effectively-once:refund%'"],
]

const STATES_SINCE_070 = [
  ['each format of given-up calls', "step having array_agg(result_version::int) @> '{2007, 3007}'"],
  ['a given-up call that took no effect', 'step where result_version = 2007 and looks = 32767'],
  ['output in several rows', "step where name like '#out:%' group by operation_id having count(*) > 3"],
  ['encrypted output', "step where name like '#out:%' and result_version = 1001"],
  ['an open payment', "step where verdict = 'open'"],
  ['a call that has ignored its key', "step where evidence like '%ignoresKey%'"],
  ['a job that compensates before its first step', 'operation where compensates_early and kind_version < 0'],
  ['the step that has started a job', "operation where causes ~ 'r[0-9a-f]{24}$'"],
  ['a kept webhook event', 'operation where kind_version = 3'],
  ['a kind that waits for a shared limit', 'control where shares is not null and waits_since is not null'],
  ['a taken place of a shared limit', "control where name like 'limit:%' and cardinality(running) > 0"],
  ['a plain and an encrypted shared body', 'inbox_body where waiting = 2 having count(*) = 2'],
  ['a message that is set aside', 'inbox_waiting where wakes = id'],
  ['the counter of a process', 'server_writer'],
]

/** This time is a number, so `pg_temp.at` has not moved it with the parent's row. The millisecond makes up for the dump's rounding. */
function movedParentStarts(writtenAt: Date): string {
  const moved = `pg_temp.at(parent_start_ms + 1 - ${writtenAt.getTime()})`
  return `update effectively_once.operation set parent_start_ms = ceil(extract(epoch from ${moved}) * 1000) where parent_start_ms is not null;`
}

/** The first one passes through every migration. */
const RELEASES = [
  { commit: '5e9edd9', minor: 1, newestFile: 11 },
  { commit: 'fb2a5c3', minor: 6, newestFile: 58 },
  { commit: 'd743236', minor: 7, newestFile: 63 },
  { commit: '45c9c98', minor: 2, newestFile: 23 },
  { commit: '21815d9', minor: 3, newestFile: 35 },
  { commit: '8f26f7a', minor: 4, newestFile: 51 },
  { commit: 'ef7a131', minor: 5, newestFile: 55 },
  { commit: '3ea1344', minor: 6, newestFile: 57 },
]

describe.each(firstInCi(3, RELEASES))('the database of $commit', ({ commit, minor, newestFile }) => {
  const rows = readFileSync(`test/released/${commit}/data/rows.sql`, 'utf8')
  const writtenAt = new Date(/Written at (\S+)\./.exec(rows)?.[1] ?? '')
  const isFirstRelease = minor === 1
  let database: Database
  let pool: pg.Pool
  let loaded: Loaded

  beforeAll(async () => {
    database = await createDatabase()
    pool = new pg.Pool({ connectionString: database.url })
    await loadPostgres(pool, minor >= 6 ? rows + movedParentStarts(writtenAt) : rows, newestFile, AGE_MS)
    loaded = shopOn(() => postgres(pool), writtenAt)
    expect(await loaded.once.migrate()).toMatchObject({ before: newestFile })
  })
  afterAll(async () => {
    await loaded.stop()
    await pool.end()
    await database.drop()
  })

  // It stands first, because the other tests finish this work.
  if (minor >= 3) {
    test.for([
      ['a cancelled job', 'operation where kind_version < 0'],
      [
        'a job that is prefetched',
        "operation where kind = 'short' and state = 'processing' and claims = 0 and lease_until is not null",
      ],
      ['a job that is about to be parked', "operation where due_at > now() + interval '50 years'"],
      ['a provisional result', "operation where state = 'parked' and not_applied is not null"],
      ['a withdrawn failure', "step where name like '%:forgotten'"],
      ['each format of steps', "step having array_agg(result_version::int) @> '{1, 1001, 2001, 2002, 3001, 3002}'"],
      [
        'each format of digests',
        `operation having array_agg(get_byte(member_digests, 0)) @> '{${minor >= 7 ? 4 : 1}, 2, 3}'`,
      ],
      ['a message that sleeps behind another', "inbox_waiting where due_at = 'epoch'"],
      ['a message without a handler', "inbox_waiting where due_at < 'epoch'"],
      ...(minor >= 4 ? STATES_SINCE_040 : []),
      ...(minor >= 5 ? STATES_SINCE_050 : []),
      ...(minor >= 6 ? STATES_SINCE_060 : []),
      ...(minor >= 7 ? STATES_SINCE_070 : []),
    ])('it has %s', async ([, from]) => {
      expect((await pool.query(`select from effectively_once.${from}`)).rowCount).toBeGreaterThan(0)
    })
  }

  databaseCases(minor, () => loaded)

  test('a ledger entry is recognised, and can be reversed', async () => {
    const ledger = createLedger(pool)
    const entry = { id: 'order-7', movements: transfer('customer', 'revenue', 4200n, 'EUR') }
    expect(await ledger.post(entry)).toMatchObject({ kind: 'existing' })
    expect(await ledger.balance('revenue', 'EUR')).toBe(4200n)
    await ledger.reverse('order-7', { id: 'order-7/cancelled' })
    expect(await ledger.balance('revenue', 'EUR')).toBe(0n)
  })

  if (isFirstRelease) return

  ownEncryptionCase(() => loaded)

  test('the stored name of the environment refuses a process of another one', async () => {
    const check = (environment: string) => createOnce({ store: postgres(pool, { environment }), quiet: true }).check()
    await check('production')
    await expect(check('staging')).rejects.toThrow(/production/)
  })

  if (minor < 4) return

  test('a message that was kept for Debezium is inserted again with its id', async () => {
    const { rows: kept } = await pool.query('select id, payload from effectively_once.outbox_kept')
    expect(kept).toMatchObject([{ payload: '{"n":3}' }])
    // This server can have no logical slot, so a trigger reads the inserts, and the slot is said to be on a standby.
    await pool.query(`
      create publication outbox for table effectively_once.outbox;
      create table inserted (id uuid, payload text);
      create function note() returns trigger language plpgsql as 'begin insert into inserted values (new.id, new.payload); return new; end';
      create trigger note after insert on effectively_once.outbox for each row execute function note()`)
    const once = createOnce({ store: postgres(pool), outbox: { readBy: 'debezium', slotOn: 'standby' }, quiet: true })
    await once.check()
    await once.stop()
    expect((await pool.query('table inserted')).rows).toEqual(kept)
    expect((await pool.query('table effectively_once.outbox_kept')).rows).toEqual([])
  })

  if (minor < 6) return

  test('lost commits are listed until a person accepts them', async () => {
    const { admin } = loaded.once
    const losses = async () => (await admin.standstills()).findings?.filter(({ state }) => state === 'commits-lost')
    const proven = { from: '2027-01-04T09:30:00.000Z', to: '2027-01-04T09:31:00.000Z' }
    const possible = { from: '2027-01-05T09:30:00.000Z', to: '2027-01-05T09:31:00.000Z', possible: true }
    const stored = minor < 7 ? [proven] : [proven, possible]
    expect(await losses()).toMatchObject(stored.map((loss) => ({ loss })))
    for (const { to } of stored) expect(await admin.accountFor({ lostUntil: to }, ACT)).toBe('accounted')
    expect(await losses()).toEqual([])
  })

  if (minor < 7) return

  test('a job whose start was lost is in doubt when its caller starts it again', async () => {
    const { kind, work } = jobOf(loaded.once, 'lost-start', (op) =>
      op.effect('post', { request: null, delivery: 'at-most-once', call: () => 'posted' }),
    )
    await loaded.once.transaction(operation('caller'), () => kind.start(operation(kind.name)))
    expect(await work()).toBe('unknown')
  })
})
