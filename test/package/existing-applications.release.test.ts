/** Further verdicts of the kill test, beside those of ./existing-applications.heavy.test.ts. */
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { expressWithout, FOLDER, killTest, PASSED } from './kill-test.ts'

const BEFORE_ANSWER = /(?=res\.status\(201\))/
const START = `await mail.start({ scope: 'shop', key: 'order', payload: null })
  const client = await db.pool.connect()
  for (const statement of ['begin', "insert into orders (customer) values ('bo')", 'commit']) await client.query(statement)
  client.release()
`
const withJob = (rest: string) => {
  const server = expressWithout('server.cjs', BEFORE_ANSWER, START + rest)
  appendFileSync(server, "const mail = db.once.define('mail', { handler() {} })")
  return server
}

test('the kill test lets a handler go on after it has started a job', async () => {
  expect((await killTest(withJob(''))).printed).toBe(PASSED)
  const leak = `await new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL }).query('insert into points values (1)')\n`
  await expect(killTest(withJob(leak), { setUp: 'create table points (n int)' })).rejects.toThrow(
    /kept writes of the killed request: public\.points\./,
  )
})

const OTHER_STORE = `const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
  const other = require('effectively-once').createOnce({ store: require('effectively-once/postgres').postgres(pool) })
  const mail = other.define('mail', { handler() {} })
  const job = { scope: 'shop', key: crypto.randomUUID(), payload: null }
`
const JOB_WITH_ROW = `const tx = await pool.connect()
  await tx.query('begin; insert into points values (1)')
  await mail.startIn(tx, job)
  await tx.query('commit')
`

test.for([
  ['a row and a job', JOB_WITH_ROW, /kept writes.*points/],
  ['a job', 'await mail.start(job)\n', /A job was stored although the request was killed/],
] as const)('the kill test notices another transaction that commits %s', async ([, leak, said]) => {
  const server = expressWithout('server.cjs', BEFORE_ANSWER, OTHER_STORE + leak)
  await expect(killTest(server, { setUp: 'create table points (n int)' })).rejects.toThrow(said)
})

test('the kill test watches the ledger', async () => {
  const code = `const { createLedger, transfer } = require('effectively-once/ledger')
    const ledger = createLedger(new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL }))
    await ledger.post({ id: crypto.randomUUID(), movements: transfer('a', 'b', 5n, 'EUR') })\n`
  await expect(killTest(expressWithout('server.cjs', BEFORE_ANSWER, code))).rejects.toThrow(/kept writes.*ledger_/)
})

test('a closed terminal ends the kill test and its server', async () => {
  const watcher = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void watcher.close())
  await once(watcher, 'listening')
  const serverEnded = once(watcher, 'connection').then(([socket]) => once(socket.resume(), 'close'))
  const hangUp = `await new Promise((done) => require('net').connect(${(watcher.address() as AddressInfo).port}, '127.0.0.1', done))
    process.kill(Number(process.env.KILL_TEST_PID), 'SIGHUP')\nawait new Promise(() => {})\n`
  const server = expressWithout('server.cjs', BEFORE_ANSWER, hangUp)
  await expect(killTest(server)).rejects.toMatchObject({ code: 129, signal: null })
  await serverEnded
})

test('the kill test does not pass a handler that calls another guarded route', async () => {
  const call = `await fetch('http://127.0.0.1:' + process.env.PORT + '/points', {
    method: 'POST', headers: { 'idempotency-key': crypto.randomUUID() } })\n`
  const server = expressWithout('server.cjs', BEFORE_ANSWER, call)
  const handler = "(_, res) => db.pool.query('insert into points values (1)').then(() => res.json(1))"
  appendFileSync(server, `app.post('/points', signIn, guard, ${handler})`)
  await expect(killTest(server, { setUp: 'create table points (n int)' })).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('several guarded operations'),
  })
})

test('the kill test refuses a role from which a policy hides rows', async () => {
  // The session of the command has the role that reads all tables, but is no superuser.
  const setUp = `alter table items enable row level security;
    do $$ begin execute format('alter database %I set role = pg_read_all_data', current_database()); end $$`
  await expect(killTest(`${resolve(FOLDER)}/express-pg/server.cjs`, { setUp })).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/row-level security.*sees all their rows/s),
  })
})

test('the kill test does not pass a route whose claim it holds before the handler has run', async () => {
  const server = expressWithout('server.cjs', /required: false/, "mode: 'run'")
  await expect(killTest(server, { flags: ['--wait', '4'] })).rejects.toMatchObject({
    code: 2,
    stdout: '',
  })
})

test('the kill test shows the output of a server that does not start', async () => {
  await expect(killTest('missing.cjs')).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/ended without a server.*Cannot find module/s),
  })
})
