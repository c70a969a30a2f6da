/** The three roles of docs/databases/postgres.md, on a server of their own. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { sqlFiles } from '../../../../scripts/build/sql-modules.ts'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { READS } from '../../../../src/admin/gauges/reads.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { createOnce, found, type LiveOnce, notApplied } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { type PostgresService, startPostgres } from '../../../../tools/services/postgres.ts'
import { columnsWith } from '../../../support/dump.ts'
import { blockOf, regionOf } from '../../../support/pages.ts'
import { drained, post } from '../../../support/scenes/encrypted-shop.ts'

const PAGE = 'docs/databases/postgres.md'
/** Stands in every payload, result, idempotency key and error text. */
const MARKER = 'Zebra4711'
/** Stands in scopes, ordering keys, ids of messages and the position of a stream. */
const NAME = 'shop'
const ACT = { actor: 'ann', reason: MARKER }
const DENIED = { code: '42501' }

let server: PostgresService
const pools = {} as Record<'root' | 'admin' | 'migrate' | 'app' | 'read', pg.Pool>
let refusedFeatures: string[]

function urlOf(role: string): string {
  return `postgres://shop_${role}:secret@127.0.0.1:${server.port}/postgres`
}

async function command(role: string, words: string, out = (_line: string) => {}) {
  const io = { out, err() {}, env: { DATABASE_URL: urlOf(role) }, cwd: process.cwd() }
  return await run(words.split(' '), '0.0.0', { ...io, signal: new AbortController().signal })
}

async function printed(role: string, words: string): Promise<{ code: number; out: string }> {
  const lines: string[] = []
  const code = await command(role, words, (line) => void lines.push(line))
  return { code, out: lines.join('\n') }
}

const fail = () => Promise.reject(Object.assign(new Error(MARKER), { code: MARKER }))
const named = (key: string) => ({ scope: NAME, key: `${MARKER}-${key}`, payload: MARKER })

async function useOperations(once: LiveOnce<pg.PoolClient>): Promise<void> {
  const route = idempotency(once, { scope: () => NAME, operation: 'POST /payments' }, () => Response.json(MARKER))
  expect((await route(post(MARKER, MARKER))).status).toBe(200)
  await once.chunk({ scope: NAME, name: NAME }, () => NAME)
  await createLedger(pools.app).post({ id: MARKER, movements: transfer('gifts', MARKER, 5n, 'EUR') })

  const pay = once.define('pay', {
    failuresMax: 1,
    async handler(op) {
      await op.transaction('book', () => MARKER)
      if (op.key.endsWith('fails')) await fail()
      await op.effect('charge', { request: MARKER, delivery: 'at-most-once', call: fail })
    },
  })
  await pay.startMany(['fails', 'unknown', 'resolved'].map(named))
  const schedule = once.schedule('pay', { cron: '0 0 1 1 *', kind: pay, payload: MARKER })
  await schedule.start()
  await schedule.stop()
  await drained(once.worker({ kinds: [pay], onEvent() {} }))
  const call = { scope: NAME, key: named('resolved').key, effect: 'charge' }
  await once.admin.resolve(call, notApplied(), { ...ACT, againstEvidence: true })
  await once.admin.undo({ resolve: call }, ACT)
  await once.admin.resolve(call, found(MARKER), ACT)
  await pay.start(named('cancelled'))
  await pay.cancel(named('cancelled'))
  // As after a crash, when `list` looks at the steps.
  await pools.root.query(`update effectively_once.operation set claims = 1 where state = 'parked'`)
}

async function useMessages(once: LiveOnce<pg.PoolClient>): Promise<void> {
  const add = (key: string, topic: string, payload = MARKER) =>
    once.transaction(named(key), async ({ outbox }) => {
      await outbox.add({ topic, payload, orderingKey: key, headers: { customer: MARKER } })
      return MARKER
    })

  const broker = memoryBroker({ messageBytesMax: 100 })
  broker.queue('orders', { topics: ['order'] })
  await Promise.all([add('sent', 'order'), add('parked', 'unbound'), add('large', 'order', MARKER.repeat(20))])
  await drained(once.relay({ broker, history: true, onEvent() {} }))
  const listeners = await once.listen({ mail: { topics: ['mail'], handle() {} } }, { broker, brokerTopics: [] })
  await add('heard', 'mail')
  await listeners.drain()
  await listeners.stop()
  await add('pending', 'order')
  await drained(
    once.consumer({ name: 'billing', source: broker.source('orders'), handle: fail, attemptsMax: 1, onEvent() {} }),
  )
  for (const [name, options] of Object.entries({
    applies: {},
    retries: { handle: fail },
    gives_up: { handle: fail, attemptsMax: 1 },
  })) {
    await once
      .inbox({ name, whenFailed: 'store', handle() {}, onEvent() {}, ...options })
      .receive({ id: NAME, type: 'order', body: MARKER })
  }
  const { inbox } = await once.admin.quarantined()
  await once.admin.discardMessages({ inbox: inbox.slice(0, 1).map(({ id }) => id) }, ACT)
}

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
  pools.root = new pg.Pool({ connectionString: server.url })
  for (const role of ['admin', 'migrate', 'app', 'read'] as const) {
    pools[role] = new pg.Pool({ connectionString: urlOf(role) })
  }
  const refusals: string[] = []
  pools.app.on('connect', (client) =>
    (client as pg.Client).connection.on('errorMessage', ({ code, message }: pg.DatabaseError) => {
      if (code === DENIED.code) refusals.push(message)
    }),
  )
  // Managed servers give an administrator who is no superuser.
  await pools.root.query(
    `create role shop_admin login createrole password 'secret'; alter database postgres owner to shop_admin`,
  )
  await pools.admin.query(blockOf(PAGE, '#roles'))
  for (const role of ['migrate', 'app', 'read']) await pools.admin.query(`alter role shop_${role} password 'secret'`)
  expect(await command('migrate', 'migrate')).toBe(0)
  await pools.migrate.query(blockOf(PAGE, '#revoke') + regionOf('docs/databases/read-only.sql', 'reader'))

  const once = createOnce({ store: postgres(pools.app, { environment: 'production' }), quiet: true })
  await once.migrate()
  await useOperations(once)
  await useMessages(once)
  await once.admin.erase({ scope: 'other' }, ACT)
  await once.admin.adopt(ACT)
  await once.admin.purge()
  await once.close()
  refusedFeatures = [...refusals]
}, 120_000)

afterAll(async () => {
  await Promise.all(Object.values(pools).map((pool) => pool.end()))
  await server?.stop()
})

test('the server refuses the application nothing, also where the package would hide the error', () => {
  expect(refusedFeatures).toEqual([])
})

test('the application has the rights for every statement of the package', async () => {
  const refused: string[] = []
  for (const { label, text } of [...sqlFiles().values()].flat()) {
    // A block of PL/pgSQL and a change of a table have no plan.
    if (/^(do|alter) /.test(text)) continue
    // EXPLAIN checks the rights. Other errors are the matter of ./sql/plans.heavy.test.ts.
    await pools.app.query(`explain (generic_plan) ${text.replaceAll(':schema', 'effectively_once')}`).catch((error) => {
      if (error.code === DENIED.code) refused.push(label)
    })
  }
  expect(refused).toEqual([])
})

test('the read-only role cannot read any column that holds a payload, an idempotency key or an error text', async () => {
  const columns = await columnsWith(pools.root, MARKER)
  const filled = `audit inbox_quarantine inbox_waiting job_event ledger_entry operation outbox outbox_history outbox_parked
    outbox_quarantine step undo`
  expect(columns.map((column) => column.split('.')[0])).toEqual(expect.arrayContaining(filled.split(/\s+/)))
  const hashes = ['operation.fingerprint', 'operation.member_digests', 'step.request_hash', 'inbox.fingerprint']
  for (const column of [...columns, ...hashes, 'inbox.result', 'operation.token', 'secret.value']) {
    const [table, name] = column.split('.')
    await expect(pools.read.query(`select "${name}" from effectively_once.${table}`), column).rejects.toMatchObject(
      DENIED,
    )
  }
  await pools.root.query('analyze')
  const inStatistics = async (pool: pg.Pool) =>
    (await pool.query('select from pg_stats where pg_stats::text like $1', [`%${MARKER}%`])).rowCount
  expect(await inStatistics(pools.root)).toBeGreaterThan(0)
  expect(await inStatistics(pools.read)).toBe(0)
})

test('the read-only role counts stuck work', async () => {
  const { rows } = await pools.read.query(
    `select kind, state::text from effectively_once.operation where state in ('parked', 'unknown') order by 2`,
  )
  expect(rows).toEqual([
    { kind: 'pay', state: 'parked' },
    { kind: 'pay', state: 'unknown' },
  ])
})

test("the read-only role can write no table, also not through a function that has its owner's rights", async () => {
  const { rows } = await pools.read.query(
    `select relname as name from pg_class where relnamespace = 'effectively_once'::regnamespace
       and (has_any_column_privilege(oid, 'insert, update') or has_table_privilege(oid, 'delete, truncate'))
     union all
     select proname from pg_proc where pronamespace = 'effectively_once'::regnamespace
       and prosecdef and has_function_privilege(oid, 'execute')
     order by 1`,
  )
  const reading = [
    'database_name',
    'doubt_kept_until',
    'has_sequence_behind',
    'server_check_ms',
    'server_is_open',
    'server_now',
  ]
  const guarded = [
    'origin_renew',
    'server_check',
    'server_due_schedules',
    'server_raise',
    'server_see',
    'server_sign',
    'server_take_report',
  ]
  expect(rows.map(({ name }) => name)).toEqual([...reading, ...guarded].sort())
  for (const call of [
    'server_see()',
    `server_take_report(gen_random_uuid(), '[]', true, 0, 0)`,
    `server_sign(gen_random_uuid(), 0, '{}', true)`,
    'server_check(null, false)',
    'server_due_schedules(0)',
    'server_raise(null, null, null, null, null, false)',
  ])
    await expect(pools.read.query(`select effectively_once.${call}`), call).rejects.toMatchObject(DENIED)
  const origin = `effectively_once.progress where name = 'origin'`
  await pools.root.query(`delete from ${origin}`)
  await pools.read.query('select effectively_once.origin_renew()')
  expect((await pools.root.query(`select from ${origin}`)).rowCount).toBe(0)
})

test('list shows the read-only role the same work as the application, without keys and error texts', async () => {
  // A retry that became due between the two commands would change its state.
  await pools.root.query(`update effectively_once.inbox_waiting set due_at = now() + interval '1 day'`)
  const closed = /^(key|reason|lastError|place|history)$/
  const listed = async (role: string) => {
    const { code, out } = await printed(role, 'list --json --still-ms 0')
    expect(code, out).toBe(0)
    const isLeftOut = (name: string) => closed.test(name) || name.endsWith('Ms') || name === 'processes'
    return { out, work: JSON.parse(out, (name, value) => (isLeftOut(name) ? undefined : value)) }
  }
  const [app, read] = [await listed('app'), await listed('read')]
  expect(read.work).toEqual(app.work)
  for (const list of ['operations', 'outbox', 'inbox', 'standstills']) expect(read.work[list], list).not.toEqual([])
  expect(app.out).toContain(MARKER)
  expect(read.out).not.toContain(MARKER)
  expect(await printed('read', 'list')).toEqual({ code: 0, out: expect.stringContaining('Unfinished operations') })
})

test('the read-only role finds an operation, but cannot purge', async () => {
  expect(await command('read', `show --scope ${NAME} --key ${named('fails').key}`)).toBe(0)
  expect([await command('read', 'purge'), await command('app', 'purge')]).toEqual([1, 0])
})

test('the read-only role feeds the same gauges as the application', async () => {
  const gauges = async (pool: pg.Pool) => {
    const once = createOnce({ store: postgres(pool, { environment: 'production' }), quiet: true })
    const engine = engineOf<unknown>('test', once)
    // As the sampler does, which would hide an error and stop waiting on a slow machine.
    await engine.store.check()
    const readings = (await Promise.all(READS.map((read) => read(engine)))).flat()
    return readings.map(({ gauge, labels, value }) => ({
      gauge,
      labels,
      isZero: gauge === 'standstills' && value === 0,
    }))
  }
  const read = await gauges(pools.read)
  expect(read).toEqual(await gauges(pools.app))
  expect(read).toContainEqual({ gauge: 'standstills', labels: { place: 'operations', state: 'parked' }, isZero: false })
  expect(read.map(({ gauge }) => gauge)).toContain('schedule_late_seconds')
})

test('doctor finds only that the read-only role cannot write, and leaves out only the check of the secret', async () => {
  const report = async (role: string, words: string) => JSON.parse((await printed(role, `doctor --json${words}`)).out)
  // The server of this test does not wait for the disk.
  const accept = ' --accept fsync full-page-writes synchronous-commit'
  const [app, read] = [await report('app', accept), await report('read', `${accept} rights`)]
  expect([app.ok, read.ok]).toEqual([true, true])
  expect(app.passed).toContain('rights')
  expect(read.passed).toEqual(app.passed.filter((check: string) => !['rights', 'references'].includes(check)))
  expect(read.unchecked.slice(1)).toEqual(app.unchecked)
})

test('tables and columns of a later migration are open to the application, and closed to the read-only role', async () => {
  await pools.migrate.query(
    'create table effectively_once.later (seq serial, payload text); alter table effectively_once.operation add later text',
  )
  await pools.app.query(`insert into effectively_once.later (payload) values ('a');
    update effectively_once.later set payload = 'b'; delete from effectively_once.later where payload = 'b'`)
  for (const source of ['payload from effectively_once.later', 'later from effectively_once.operation']) {
    await pools.app.query(`select ${source}`)
    await expect(pools.read.query(`select ${source}`)).rejects.toMatchObject(DENIED)
  }
})
