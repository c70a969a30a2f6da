/** Settings of a database or role: the results stay the same, or the start is refused with the name of the setting. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { type Database, migratedDatabase } from '../../../support/database.ts'
import { UNUSUAL_SETTINGS } from '../../../support/unusual-settings.ts'

let database: Database
let admin: pg.Pool
const pools: pg.Pool[] = []

function poolWith(options: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: database.url, options })
  pools.push(pool)
  return pool
}

beforeAll(async () => {
  database = await migratedDatabase()
  admin = poolWith('')
  await admin.query(`
    create schema functions;
    create function functions.clock_timestamp() returns timestamptz language sql as $$ select 'epoch'::timestamptz $$;
    create function functions.set_config(text, text, boolean) returns text language plpgsql as $$ begin raise 'used'; end $$;
    create aggregate functions.max(timestamptz) (sfunc = timestamptz_smaller, stype = timestamptz, initcond = 'epoch');
    create aggregate functions.count(*) (sfunc = int8inc, stype = bigint, initcond = '1000');
    create table functions.operation (id int);
    create schema operators;
    create operator operators.= (leftarg = uuid, rightarg = uuid, function = uuid_ne);
    create schema types;
    create table types.text (id int)`)
})
afterAll(async () => {
  await Promise.all(pools.map((pool) => pool.end()))
  await database.drop()
})

test('instants do not depend on datestyle, timezone, extra_float_digits or look-alike functions', async () => {
  const store = postgres(poolWith(`${UNUSUAL_SETTINGS} -c search_path=functions,pg_catalog`))
  const once = createOnce({ store })
  await once.migrate()
  const clock = async () => ((await admin.query('select clock_timestamp() as at')).rows[0].at as Date).getTime()
  const from = await clock()
  const { value } = await once.transaction({ scope: 'shop', key: 'now', payload: null }, async ({ now, outbox }) => {
    await outbox.add({ topic: 'order.created.v1', payload: 1 })
    return (await now()).getTime()
  })
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['order.created.v1'] })
  const relay = once.relay({ broker })
  const handle = () => Promise.reject(new Error('no'))
  const consumer = once.consumer({ name: 'orders', source: broker.source('orders'), handle, attemptsMax: 1 })
  await Promise.all([relay.start(), consumer.start()])
  await relay.drain()
  await consumer.drain()
  await Promise.all([relay.stop(), consumer.stop()])
  const [entry] = await store.inbox.listQuarantine({ limit: 1 })
  const { nowMs } = await store.progress.read(crypto.randomUUID())
  await once.admin.purge()
  const until = await clock()
  for (const at of [value, entry?.receivedAt.getTime(), entry?.quarantinedAt.getTime(), Math.floor(nowMs)]) {
    expect(at).toBeGreaterThanOrEqual(from)
    expect(at).toBeLessThanOrEqual(until)
  }
})

test.each([
  ['-c search_path=operators,pg_catalog', 'search_path puts the operator operators.= before'],
  ['-c search_path=types,pg_catalog', 'search_path puts the type or table types.text before'],
  ['-c array_nulls=off', 'array_nulls is off'],
])('the start is refused with %s', async (options, words) => {
  const once = createOnce({ store: postgres(poolWith(options)) })
  await expect(once.check()).rejects.toThrow(words)
  await expect(once.migrate()).rejects.toThrow(words)
  const broker = memoryBroker()
  broker.queue('refused', { topics: ['refused'] })
  const consumer = once.consumer({ name: 'refused', source: broker.source('refused'), handle: () => {} })
  await expect(consumer.start().then(() => consumer.stop())).rejects.toThrow(words)
})

test('a look-alike after pg_catalog is accepted, and a client_encoding that the application sets is not', async () => {
  const pool = poolWith('-c search_path=operators,types -c client_encoding=LATIN1')
  await postgres(pool).check()
  await pool.query("set client_encoding = 'LATIN1'")
  await expect(postgres(pool).check()).rejects.toThrow('client_encoding is LATIN1')
})

test('ledger.hold refuses a default of REPEATABLE READ, in which the balance could be stale', async () => {
  const pool = poolWith('-c default_transaction_isolation=repeatable\\ read')
  const once = createOnce({ store: postgres(pool) })
  const hold = (isolation?: 'read committed') =>
    once.transaction({ scope: 'shop', key: 'hold', payload: null }, ({ tx }) => createLedger(pool).in(tx).hold('ada'), {
      isolation,
    })
  await expect(hold()).rejects.toThrow('default_transaction_isolation')
  await hold('read committed')
})

test('a statement that fails to serialize is repeated as READ COMMITTED', async () => {
  await admin.query(`
    create function conflict() returns trigger language plpgsql as $$ begin
      if current_setting('transaction_isolation') <> 'read committed' then raise serialization_failure; end if;
      return new;
    end $$;
    create trigger conflict before insert on effectively_once.ledger_entry for each row execute function conflict();
    create trigger conflict before insert or update on effectively_once.operation for each row execute function conflict()`)
  const pool = poolWith('-c default_transaction_isolation=serializable')
  const ledger = createLedger(pool)
  await ledger.post({ id: 'gift', movements: transfer('gifts', "o'hara\\", 5n, 'EUR') })
  expect(await ledger.balance("o'hara\\", 'EUR')).toBe(5n)
  const once = createOnce({ store: postgres(pool) })
  expect(await once.run({ scope: 'shop', key: 'run', payload: null }, () => 'done')).toMatchObject({ value: 'done' })
})
