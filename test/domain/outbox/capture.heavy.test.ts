/** The warning `not-captured`, kept messages and stopped connectors, on a server with real slots and publications. */
import { randomUUID } from 'node:crypto'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type Message, type OutboxOptions, type Warning } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { codeOf } from '../../support/released-code.ts'
import { startChosenPostgres } from '../../support/services/versions.ts'

const schema = 'shop'
const ORDER = { topic: 'order', payload: 1 }
const operation = () => ({ scope: 'orders', key: randomUUID(), payload: null })

const settings = { wal_level: 'logical', max_wal_senders: '4', max_slot_wal_keep_size: '32MB' }
const server = await startChosenPostgres({ forgetful: true, settings })
const pool = new pg.Pool({ connectionString: server.url })
afterAll(() => pool.end().then(() => server.stop()))
await createOnce({ store: postgres(pool, { schema }) }).migrate()

beforeEach(async () => {
  vi.stubEnv('NODE_ENV', 'production')
  await pool.query('select pg_drop_replication_slot(slot_name) from pg_replication_slots')
  await pool.query(`delete from ${schema}.outbox_kept; delete from ${schema}.outbox_slot`)
  await pool.query(`drop publication if exists outbox; create publication outbox for table ${schema}.outbox`)
  return () => void vi.unstubAllEnvs()
})

const createSlot = (name: string, on: pg.Pool = pool) =>
  on.query("select pg_create_logical_replication_slot($1, 'pgoutput')", [name])

function application({ on = pool, ...outbox }: Pick<OutboxOptions, 'slot' | 'slotOn'> & { on?: pg.Pool } = {}) {
  const warnings: Warning[] = []
  const onEvent = (warning: Warning) => warnings.push(warning)
  const once = createOnce({ store: postgres(on, { schema }), outbox: { readBy: 'debezium', ...outbox }, onEvent })
  return { once, warnings, codes: () => warnings.map(({ code }) => code) }
}

async function finding(options: Parameters<typeof application>[0] = {}): Promise<string> {
  const { once, warnings } = application(options)
  await once.check()
  return warnings.map(({ code, message }) => `${code}: ${message}`).join()
}

test('check reports a missing slot, which a slot of another database or name does not hide', async () => {
  await pool.query('create database other')
  const other = new pg.Pool({ connectionString: server.urlOf('other') })
  onTestFinished(() => other.end())
  await createSlot('elsewhere', other)
  await pool.query("select pg_create_physical_replication_slot('standby', true)")
  expect(await finding()).toMatch(/^not-captured: .* no logical replication slot\./)
  await createSlot('warehouse')
  expect([await finding(), await finding({ slot: 'warehouse' })]).toEqual(['', ''])
  expect(await finding({ slot: 'outbox' })).toMatch('no logical replication slot "outbox"')
})

test('a slot that is still being made does not count', async () => {
  const writer = await pool.connect()
  onTestFinished(() => writer.release(true))
  await writer.query('begin; select pg_current_xact_id()')
  const making = createSlot('outbox')
  await eventually('the slot is listed', async () => (await pool.query('table pg_replication_slots')).rowCount === 1)
  expect(await finding()).toMatch('no logical replication slot')
  await writer.query('commit')
  await making
  expect(await finding()).toBe('')
})

test('check reports an invalidated slot, also beside a working one', async () => {
  await createSlot('outbox')
  for (let file = 0; file < 5; file++)
    await pool.query("select pg_logical_emit_message(false, '', ''), pg_switch_wal()")
  await pool.query('checkpoint')
  await createSlot('another')
  expect(await finding()).toMatch('invalidated the replication slot "outbox"')
  expect(await finding({ slot: 'another' })).toBe('')
})

test.for([
  [`for table ${schema}.inbox`, /No publication/],
  [`for table ${schema}.outbox with (publish = 'delete')`, /No publication/],
  ['for all tables', /^$/],
  [`for tables in schema ${schema}`, /^$/],
] as const)('check knows whether a publication %s has the inserts', async ([clause, found], { skip }) => {
  const [{ server_version_num: version }] = (await pool.query('show server_version_num')).rows
  skip(clause.includes('in schema') && Number(version) < 150_000)
  await createSlot('outbox')
  await pool.query(`drop publication outbox; create publication outbox ${clause}`)
  expect(await finding()).toMatch(found)
})

test('a role that may not see the slots gets a warning instead of an error', async () => {
  await pool.query(`create role app; grant usage on schema ${schema} to app;
    grant all on all tables in schema ${schema} to app; grant all on all sequences in schema ${schema} to app;
    revoke select on pg_replication_slots from public`)
  const on = new pg.Pool({ connectionString: server.url, options: '-c role=app' })
  onTestFinished(() => on.end())
  expect(await finding({ on })).toMatch('grant it SELECT on pg_replication_slots')
  await WAYS['a transaction']?.(application({ on }).once, on)
  expect(await keptIds()).toEqual([])
})

const WAYS: Readonly<Record<string, (once: LiveOnce<pg.PoolClient>, on: pg.Pool) => Promise<unknown>>> = {
  'a transaction': (once) => once.transaction(operation(), ({ outbox }) => outbox.add(ORDER)),
  'once.in': async (once, on) => {
    const tx = await on.connect()
    await tx.query('begin')
    await once.in(tx).outbox.add(ORDER)
    await tx.query('commit')
    tx.release()
  },
}

test.for(Object.entries(WAYS))('a script with one connection is warned of its message from %s', async ([, add]) => {
  const on = new pg.Pool({ connectionString: server.url, max: 1 })
  const { once, codes } = application({ on })
  await add(once, on)
  await on.end()
  expect(codes()).toEqual(['not-captured'])
})

test('later messages cause one check after a pause, which reports a new slot and a dropped one', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const { once, codes } = application()
  const add = () => once.transaction(operation(), ({ outbox }) => outbox.add(ORDER))
  const checksAfter = async (change: Promise<unknown>) => {
    const before = codes()
    await change
    for (let message = 0; message < 3; message++) await add()
    expect(codes()).toEqual(before)
    vi.advanceTimersByTime(31_000)
    await eventually('the next warning', () => codes().length > before.length)
  }
  await add()
  await eventually('the first warning', () => codes().length > 0)
  await checksAfter(createSlot('outbox'))
  await checksAfter(pool.query("select pg_drop_replication_slot('outbox')"))
  expect(codes()).toEqual(['not-captured', 'recovered', 'not-captured'])
})

async function keptIds(): Promise<string[]> {
  return (await pool.query(`select id from ${schema}.outbox_kept order by seq`)).rows.map(({ id }) => id)
}

/** The ids of the inserts that a connector would read from this slot. */
async function idsIn(slot: string): Promise<string[]> {
  const { rows } = await pool.query<{ data: Buffer }>(
    "select data from pg_logical_slot_get_binary_changes($1, null, null, 'proto_version', '1', 'publication_names', 'outbox')",
    [slot],
  )
  const inserts = rows.map(({ data }) => data.toString('latin1')).filter((text) => text.startsWith('I'))
  return inserts.map((text) => String(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/.exec(text)?.[0]))
}

/** As the command sees it, which has none of the application's options. */
async function listed(): Promise<string[]> {
  const { admin } = createOnce({ store: postgres(pool, { schema }), quiet: true })
  const { findings = [], standstills, unread } = await admin.standstills({ of: 'outbox' })
  expect([standstills, unread]).toEqual([[], []])
  return findings.map(({ state, name, count = '' }) => `${state}: ${name} ${count}`.trim())
}

/** Checks only when the test says so. */
function unchecking(options: Parameters<typeof application>[0]) {
  vi.stubEnv('NODE_ENV', 'test')
  const app = application(options)
  const add = async (count = 1, message: Message = ORDER) => {
    const messages = Array.from({ length: count }, () => ({ ...message, id: randomUUID() }))
    await app.once.transaction(operation(), ({ outbox }) => outbox.add(messages))
    return messages.map(({ id }) => id)
  }
  return { ...app, add }
}

test('from the moment that the slot is gone, messages are kept and listed; then they reach the new slot once, in order', async () => {
  const { once, add } = unchecking({ slot: 'outbox' })
  await createSlot('outbox')
  await add()
  expect(await keptIds()).toEqual([])
  await pool.query("select pg_drop_replication_slot('outbox')")

  const ids: string[] = [...(await add(2)), ...(await add(1_200))]
  const failing = once.transaction(operation(), async ({ tx }) => {
    await once.in(tx).outbox.add(ORDER)
    throw new Error('rolled back')
  })
  await expect(failing).rejects.toThrow('rolled back')
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) })
  ids.push(await kysely.transaction().execute((trx) => once.in(trx).outbox.add(ORDER)))
  await once.check()
  expect(await keptIds()).toEqual(ids)
  expect(await listed()).toEqual(['not-captured: kept events 1000'])

  await createSlot('outbox')
  const others = [application({ slot: 'outbox' }), application({ slot: 'outbox' })]
  await Promise.all([once, ...others.map((other) => other.once)].map((each) => each.check()))
  expect(await idsIn('outbox')).toEqual(ids)
  expect([await keptIds(), await listed(), (await pool.query(`table ${schema}.outbox`)).rows]).toEqual([[], [], []])
})

test('a message is still inserted while it is kept, so a reader that the check does not know gets it at once', async () => {
  await createSlot('warehouse')
  const ids = await unchecking({ slot: 'outbox' }).add(2)
  expect([await idsIn('warehouse'), await keptIds()]).toEqual([ids, ids])
})

test('messages are kept while no publication has them, and a gap between two checks is reported', async () => {
  const { once, add, codes } = unchecking({ slot: 'outbox' })
  await createSlot('outbox')
  await pool.query(`alter publication outbox drop table ${schema}.outbox`)
  const ids = await add(2)
  await pool.query(`alter publication outbox add table ${schema}.outbox`)
  await once.check()
  expect([await idsIn('outbox'), codes()]).toEqual([ids, ['not-captured', 'recovered']])
})

test("a process that names no slot does not give another's kept messages to a foreign slot", async () => {
  await createSlot('warehouse')
  const ids = await unchecking({ slot: 'outbox' }).add()
  await application().once.check()
  expect(await keptIds()).toEqual(ids)
})

test('a quiet process inserts its kept messages again without a further message', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const ids = await unchecking({ slot: 'outbox' }).add()
  vi.stubEnv('NODE_ENV', 'production')
  const once = createOnce({ store: postgres(pool, { schema }), outbox: { readBy: 'debezium' }, quiet: true })
  await pool.query(`update ${schema}.outbox_kept set slot = null`)
  await once.check()
  await createSlot('outbox')
  vi.advanceTimersByTime(31_000)
  await eventually('nothing is kept', async () => (await keptIds()).length === 0)
  expect(await idsIn('outbox')).toEqual(ids)
})

test('with a slot on a standby, only a missing publication keeps messages', async () => {
  const { once, add, codes } = unchecking({ slot: 'outbox', slotOn: 'standby' })
  await once.check()
  await add()
  expect([await keptIds(), codes()]).toEqual([[], []])
  await pool.query('drop publication outbox')
  expect(await add()).toEqual(await keptIds())
})

test('a relay leaves kept messages alone, searches and erase name them, and a copy neither sends nor keeps them', async () => {
  const [id] = await unchecking({ slot: 'outbox' }).add(1, { ...ORDER, orderingKey: 'ada' })
  const plain = createOnce({ store: postgres(pool, { schema, environment: 'production' }), quiet: true })
  const relay = plain.relay({ broker: memoryBroker() })
  await relay.start()
  await relay.drain()
  await relay.stop()
  expect(await plain.admin.message({ id: String(id) })).toMatchObject([{ state: 'waiting' }])
  expect((await plain.admin.find(String(id))).hits).toMatchObject([{ state: 'pending' }])
  const act = { actor: 'test', reason: 'test' }
  expect((await plain.admin.erase({ messages: { orderingKey: 'ada' } }, act)).left).toMatchObject([
    { id, reason: 'unpublished' },
  ])

  await createSlot('outbox')
  vi.stubEnv('NODE_ENV', 'production')
  const store = postgres(pool, { schema, environment: 'staging' })
  await expect(store.outbox.capture?.insertKept({ name: 'outbox', isOnStandby: false })).rejects.toMatchObject({
    code: 'WRONG_ENVIRONMENT',
  })
  expect(await keptIds()).toEqual([id])
  expect(await store.moves?.resetCopy(act, 'staging', false)).toMatchObject({ answer: 'reset', outbox: 1 })
  expect(await keptIds()).toEqual([])
})

test('a role with the grants of 0.3.0 keeps messages after migrate', {
  timeout: 600_000,
}, async () => {
  const old = await codeOf('21815d9')
  await pool.query('create database former')
  const root = new pg.Pool({ connectionString: server.urlOf('former') })
  const on = new pg.Pool({ connectionString: server.urlOf('former'), options: '-c role=former' })
  onTestFinished(async () => void (await Promise.all([root.end(), on.end()])))
  await old.postgres(root, { schema }).migrate()
  await root.query(`create role former; grant usage on schema ${schema} to former;
    grant select, insert, update, delete on all tables in schema ${schema} to former`)
  await postgres(root, { schema }).migrate()

  const [id] = await unchecking({ on }).add()
  const { rows } = await on.query(
    `select id from ${schema}.outbox_kept union all select id from ${schema}.outbox_parked`,
  )
  expect(rows).toEqual([{ id }])
})

const passes = (time: string) =>
  pool.query(
    `update ${schema}.outbox_slot set moved_at = moved_at - $1::interval, round_at = round_at - $1::interval`,
    [time],
  )

/** A session that reads the slot, and never confirms a position. */
async function connect(slot: string): Promise<() => Promise<void>> {
  const client = new pg.Client({ connectionString: server.url, replication: 'database' } as pg.ClientConfig)
  client.on('error', () => {})
  await client.connect()
  const isActive = async () => (await pool.query('select from pg_replication_slots where active')).rowCount === 1
  client
    .query(`START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names 'outbox')`)
    .catch(() => {})
  await eventually('the slot is active', isActive)
  return async () => {
    await client.end()
    await eventually('the slot is inactive', async () => !(await isActive()))
  }
}

test('a slot that nothing has read for a minute is reported and listed, until its connector is back', async () => {
  const { once, codes } = unchecking({ slot: 'outbox' })
  await createSlot('outbox')
  await createSlot('warehouse')
  await once.check()
  expect([await listed(), codes()]).toEqual([[], []])
  await passes('61 seconds')
  expect(await listed()).toEqual(['connector-stopped: outbox'])
  await once.check()
  onTestFinished(await connect('outbox'))
  await once.check()
  expect([await listed(), codes()]).toEqual([[], ['connector-stopped', 'recovered']])
})

test('a connected connector is listed if its position stands for ten rounds with messages, but not while the outbox is quiet', async () => {
  const { capture } = postgres(pool, { schema }).outbox
  const rounds = async (count: number, hasAdded: boolean) => {
    for (let round = 0; round < count; round++) {
      await passes('30 seconds')
      for (const name of ['outbox', undefined]) await capture?.note({ name, isOnStandby: false }, hasAdded)
    }
  }
  await createSlot('outbox')
  const disconnect = await connect('outbox')
  await rounds(20, false)
  await rounds(9, true)
  expect(await listed()).toEqual([])
  await rounds(1, true)
  expect(await listed()).toEqual(['connector-stopped: outbox'])
  await disconnect()
  await pool.query("select pg_replication_slot_advance('outbox', pg_current_wal_lsn())")
  onTestFinished(await connect('outbox'))
  expect(await listed()).toEqual([])
  await rounds(1, true)
  expect(await listed()).toEqual([])
})
