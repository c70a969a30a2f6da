/** An inbox in a function whose process is frozen or killed, on a real database. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import pg from 'pg'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../src/index.ts'
import { tcpProxy } from '../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { sqsRecord } from '../support/lambda-events.ts'
import { programOf } from '../support/processes/program.ts'
import { advance } from '../support/tables.ts'

const SCRIPT = await programOf('lambda.ts')
const CLEAN = { answer: { batchItemFailures: [] }, timers: 0, busy: 0 }
const SESSIONS = "from pg_stat_activity where application_name = 'lambda' and datname = current_database()"

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
let child: ChildProcess | undefined

beforeEach(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  await pool.query('create table invoices (id text)')
})
afterEach(async () => {
  child?.kill('SIGKILL')
  await pool.end()
  await database.drop()
})

function start(calls: readonly unknown[], env = {}) {
  const started = spawn(process.execPath, [SCRIPT], {
    env: { ...process.env, DATABASE_URL: database.url, CALLS: JSON.stringify(calls), ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  child = started
  return started
}

const batch = (receives: number, ...ids: string[]) => ({ Records: ids.map((id) => sqsRecord(id, { receives })) })
const invoices = async () => (await pool.query('select id from invoices order by id')).rows.map(({ id }) => id)
const sessionsEnd = () =>
  eventually('its sessions end', async () => (await pool.query(`select ${SESSIONS}`)).rowCount === 0)

test('a process that is frozen after its answer holds nothing, and works on after its connections were cut', async () => {
  const started = start([batch(1, 'a', 'b', 'c'), batch(3, 'a', 'd'), batch(1, 'e')], { FREEZE: '1' })
  const lines = createInterface(started.stdout)[Symbol.asyncIterator]()
  const isFrozen = () =>
    execFileSync('ps', ['-o', 'stat=', '-p', String(started.pid)], { encoding: 'utf8' }).includes('T')
  for (const cutsAfter of [false, true, false]) {
    expect(JSON.parse(String((await lines.next()).value))).toEqual(CLEAN)
    await eventually('it is frozen', isFrozen)
    expect((await pool.query(`select distinct state ${SESSIONS}`)).rows).toEqual([{ state: 'idle' }])
    if (cutsAfter) await pool.query(`select pg_terminate_backend(pid) ${SESSIONS}`).then(sessionsEnd)
    started.kill('SIGCONT')
  }
  expect(await invoices()).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test('I15: a message that kills its process leaves its batch, and drain quarantines it', async () => {
  const ends = []
  for (const call of [batch(2, 'deadly'), batch(3, 'deadly', 'a'), batch(4, 'deadly', 'a'), 'drain', 'drain']) {
    if (call === 'drain') await advance(pool, 60_000)
    const [code, signal] = await once(start([call]), 'exit')
    ends.push(signal ?? code)
    await sessionsEnd()
  }
  expect(ends).toEqual(['SIGKILL', 'SIGKILL', 0, 'SIGKILL', 0])
  expect(await invoices()).toEqual(['a'])
  const quarantined = await postgres(pool).inbox.listQuarantine({ limit: 10 })
  expect(quarantined).toMatchObject([{ messageId: 'deadly', reason: 'exhausted' }])
})

test('a database that refuses connections rejects a call', async () => {
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const own = new pg.Pool({ connectionString: proxy.through(database.url) }).on('error', () => {})
  const inbox = createOnce({ store: postgres(own), quiet: true }).inbox({
    name: 'billing',
    whenFailed: 'store',
    handle() {},
  })
  await inbox.receive({ id: 'a', body: 1 })
  await proxy.close()
  await expect(inbox.receive({ id: 'b', body: 1 })).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
  await expect(inbox.drain()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
  await own.end()
})
