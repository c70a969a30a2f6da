import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'

// Change these four to fit your application.
const url = `http://127.0.0.1:${process.env.PORT ?? 3000}/orders`
const headers = { 'content-type': 'application/json', authorization: 'Bearer TOKEN' }
const body = JSON.stringify({ articles: ['tea', 'jam'] })
const ignored = [] // tables that may change outside the transaction, such as 'public.sessions'

const [command, ...args] = process.argv.slice(2)
assert(command && process.env.DATABASE_URL, 'Usage: DATABASE_URL=... node kill-test.mjs npm start')
const db = new pg.Client({ connectionString: process.env.DATABASE_URL })
await db.connect()
headers['idempotency-key'] = crypto.randomUUID()
let server
process.on('exit', kill).on('SIGINT', () => process.exit(1))

// The lock holds the request after the handler's last write and before the commit.
await start()
let changed = await watchTables()
await db.query('begin; lock table effectively_once.operation in share mode')
void send().then((answer) => assert(!answer, `The guard did not store this answer: ${answer}`))
const held = 'from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))'
await until('the request is held', async () => (await db.query(`select ${held}`)).rowCount > 0)
kill()
await db.query(`select pg_terminate_backend(pid, 30000) ${held}; rollback`)
assert.deepEqual(await changed(), [], 'These tables kept writes of the killed request')
console.log('killed: no table changed')

await start()
changed = await watchTables()
const answer = await send()
assert.match(String(answer), /^2/, `The retry failed: ${answer}`)
assert.notDeepEqual(await changed(), [], 'The retry wrote nothing')
console.log(`retried: wrote to ${(await changed()).join(', ')}`)

changed = await watchTables()
assert.equal(await send(), answer, 'The repeat got another answer')
assert.deepEqual(await changed(), [], 'The repeat wrote to these tables')
console.log('repeated: same answer, no table changed')
process.exit(0)

async function send(request = { method: 'POST', headers, body }) {
  const response = await fetch(url, request).catch(() => undefined)
  return response && `${response.status} ${await response.text()}`
}

async function start() {
  await until('the port is free', async () => !(await send({ method: 'OPTIONS' })))
  server = spawn(command, args, { detached: true, stdio: ['ignore', 'ignore', 'inherit'] })
  await until('the server answers', () => {
    assert.equal(server.exitCode, null, 'The server did not start')
    return send({ method: 'OPTIONS' })
  })
}

function kill() {
  if (server?.exitCode === null) process.kill(-server.pid, 'SIGKILL') // with its child processes
  server = undefined
}

async function until(goal, isReached) {
  for (let tries = 0; !(await isReached()); tries++) {
    assert(tries < 1200, `Gave up waiting until ${goal}`)
    await sleep(50)
  }
}

async function watchTables() {
  const { rows } = await db.query(`select format('%I.%I', schemaname, relname) as name
    from pg_stat_user_tables where schemaname !~ '^(effectively_once|pg_temp)' order by 1`)
  const tables = rows.map(({ name }) => name).filter((name) => !ignored.includes(name))
  const sums = tables.map((name) => `(select sum(hashtext(row(t.*)::text)) from ${name} t)`)
  const read = async () => (await db.query(`select array[${sums.join()}]::text[] as sums`)).rows[0].sums
  const before = await read()
  return async () => (await read()).flatMap((sum, at) => (sum === before[at] ? [] : tables[at]))
}
