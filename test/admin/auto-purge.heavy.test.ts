/** The purge that runs by itself, on real databases. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../src/adapters/stores/postgres/index.ts'
import { migratedDatabase } from '../support/database.ts'
import { mongoHarness } from '../support/harnesses/mongodb.ts'
import { postgresHarness } from '../support/harnesses/postgres.ts'
import { migratedPglite } from '../support/migrated-pglite.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { KEYS } from '../support/scenes/encrypted-shop.ts'
import { advance } from '../support/tables.ts'
import { HOUR_MS, onEveryStore, purger } from './rounds.ts'

describe('on PostgreSQL', () => onEveryStore(postgresHarness({ pipeline: true })))
describe.skipIf(sharedMongo === undefined)('on MongoDB', () => onEveryStore(mongoHarness(sharedMongo)))

async function database() {
  const made = await migratedDatabase()
  const pools: pg.Pool[] = []
  onTestFinished(() => Promise.all(pools.map((one) => one.end())).then(() => made.drop()))
  const poolWith = (config: pg.PoolConfig = {}) => {
    const pool = new pg.Pool({ connectionString: made.url, ...config })
    pools.push(pool)
    return pool
  }
  return { root: poolWith(), poolWith }
}

function embedded(): pg.Pool {
  const pool = migratedPglite({ waitMs: 60_000 })
  onTestFinished(() => pool.end())
  return pool
}

const expired = (pool: pg.Pool, rows: number) =>
  pool.query(
    `insert into effectively_once.operation
       (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at)
     select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '["old"]', 1, '1', now() - interval '1 day'
     from generate_series(1, ${rows})`,
  )

test('I13: a round deletes from no other table than those of expired rows, and from the history only with historyMs', async () => {
  const { root } = await database()
  // A trigger of a statement also fires if no row matches, and for a cascade.
  await root.query(`create table deleted_from (name text);
    create function note() returns trigger language plpgsql as $$
      begin insert into public.deleted_from values (tg_table_name); return null; end $$;
    do $$ declare one regclass; begin
      for one in select oid from pg_class where relnamespace = 'effectively_once'::regnamespace and relkind = 'r' loop
        execute format('create trigger note before delete or truncate on %s execute function note()', one);
      end loop; end $$`)
  const tables = async () =>
    (await root.query('select distinct name from deleted_from')).rows.map(({ name }) => String(name)).sort()
  const { round } = purger(postgres(root))
  await expired(root, 1)
  await round()
  const usual = ['control', 'inbox', 'job_event', 'job_latest', 'operation', 'repeat', 'step', 'undo']
  expect(await tables()).toEqual(usual)
  await advance(root, HOUR_MS)
  await round(HOUR_MS)
  expect(await tables()).toEqual([...usual, 'outbox_history'].sort())
})

test('the server limits how long a frozen process keeps the locks of its batch', async () => {
  const { root } = await database()
  await root.query(`create table limits (setting text);
    create function note() returns trigger language plpgsql as $$ begin
      insert into public.limits values (current_setting('idle_in_transaction_session_timeout')); return null; end $$;
    create trigger note after delete on effectively_once.operation for each row execute function note()`)
  await expired(root, 1)
  await purger(postgres(root)).round()
  expect((await root.query('table limits')).rows).toEqual([{ setting: '30s' }])
})

test.for(['one guarded connection', 'PGlite'])('transactions commit between the batches on %s', async (where) => {
  const pool = where === 'PGlite' ? embedded() : guardedPool((await database()).poolWith({ max: 1 }))
  const secrets = { current: 's', keys: { s: Buffer.alloc(32, 9) } }
  const { once, add, round, removed, warnings } = purger(postgres(pool, { acquireTimeoutMs: 60_000 }), {
    encryption: KEYS,
    secrets,
  })
  await once.migrate()
  await expired(pool, 1_500)
  // Each of these asks for the connection before the next batch does.
  const seen: Promise<unknown>[] = []
  once.subscribe(({ event }) => {
    if (event !== 'purge.removed') return
    const count = `select count(*)::int as n from effectively_once.operation where scope = '["old"]'`
    const operation = { scope: 'shop', key: randomUUID(), payload: null }
    seen.push(once.transaction(operation, async ({ tx }) => (await (tx as pg.PoolClient).query(count)).rows[0].n))
  })
  await round()
  expect([removed, warnings]).toEqual([{ records: 1_500 }, []])
  const left = (await Promise.all(seen)).map((outcome) => (outcome as { value: number }).value)
  expect(left).toHaveLength(3)
  if (where !== 'PGlite') expect(left).toEqual([1_000, 500, 0])
  await add(1)
})

test('a read-only server and the database of another environment are not purged', async () => {
  const { root, poolWith } = await database()
  await expired(root, 1)
  await postgres(root, { environment: 'production' }).check()
  const readOnly = postgres(poolWith({ options: '-c default_transaction_read_only=on' }))
  for (const store of [readOnly, postgres(root, { environment: 'staging' })]) await purger(store).round()
  const { round, removed } = purger(postgres(root, { environment: 'production' }))
  await round()
  expect(removed).toEqual({ records: 1 })
})

test('a missing right is one warning with its cure, and the process leaves the next turns to others', async () => {
  const role = `purger_${randomUUID().slice(0, 8)}`
  const { root, poolWith } = await database()
  await root.query(`create role ${role}; grant usage on schema effectively_once to ${role};
    grant all on all tables in schema effectively_once to ${role}; revoke delete on effectively_once.inbox from ${role}`)
  onTestFinished(async () => void (await root.query(`drop owned by ${role}; drop role ${role}`)))
  const { round, warnings } = purger(postgres(poolWith({ options: `-c role=${role}` })))
  for (let turn = 0; turn < 4; turn++) {
    expect(await round()).toBe(HOUR_MS)
    await advance(root, HOUR_MS)
  }
  expect(warnings.map(({ message }) => message)).toEqual([expect.stringMatching(/inbox.*GRANT SELECT, .*DELETE/)])
})
