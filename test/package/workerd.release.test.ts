/** examples/hosts/cloudflare.ts and streams of Hono on workerd, the runtime of Cloudflare Workers. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../../scripts/versions/install.ts'
import { freePort } from '../../tools/services/postgres.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { withPackage } from '../support/project-with-package.ts'

const REQUIRE = "import { createRequire } from 'node:module'; const require = createRequire('/')"

const configOf = (port: number, databaseUrl: string) => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "shop", worker = (
      modules = [(name = "worker", esModule = embed "worker.mjs")],
      compatibilityDate = "2026-12-01", compatibilityFlags = ["nodejs_compat"],
      bindings = [(name = "DATABASE_URL", text = "${databaseUrl}")])),
    (name = "internet", network = (allow = ["127.0.0.1/32"]))],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "shop")]);`

/** The callback of the first request with the key `breaks` fails after its first bytes. */
const STREAMS = `
import { createOnce } from 'effectively-once'
import { idempotency, onceOf, streamText } from 'effectively-once/hono'
import { postgres } from 'effectively-once/postgres'
import { Hono } from 'hono'
import pg from 'pg'

let hasBroken = false
export default {
  fetch(request, env) {
    const once = createOnce({ store: postgres(new pg.Pool({ connectionString: env.DATABASE_URL })), quiet: true })
    const app = new Hono().post('/orders', idempotency(once, { scope: () => 'ann', mode: 'run' }), (c) =>
      streamText(c, async (stream) => {
        await onceOf(once, c).op.transaction('order', async ({ tx }) => {
          await stream.write('order ' + (await tx.query('insert into orders default values returning id')).rows[0].id)
        })
        if (c.req.header('idempotency-key') === 'breaks' && !hasBroken && (hasBroken = true)) throw new Error('a bug')
        await stream.write(' is placed')
      }),
    )
    return app.fetch(request)
  },
}`

async function onWorkerd(source: string) {
  const folder = await withPackage({ workerd: '1.20261217.1', esbuild: '0.28.2', pg: '8.23.1', hono: '5.0.10' })
  const [database, port] = await Promise.all([migratedDatabase(), freePort()])
  const pool = new pg.Pool({ connectionString: database.url })
  await pool.query('create table orders (id serial); create table receipts (order_id int)')
  writeFileSync(join(folder, 'worker.ts'), source)
  const bundle = ['--bundle', '--format=esm', '--platform=node', '--conditions=workerd', '--external:cloudflare:*']
  await run(
    'node_modules/.bin/esbuild',
    ['worker.ts', '--outfile=worker.mjs', `--banner:js=${REQUIRE}`, ...bundle],
    folder,
  )
  writeFileSync(join(folder, 'config.capnp'), configOf(port, database.url))
  const workerd = spawn(
    createRequire(join(folder, 'worker.ts'))('workerd').default,
    ['serve', '--verbose', 'config.capnp'],
    { cwd: folder },
  )
  let log = ''
  for (const stream of [workerd.stdout, workerd.stderr]) stream.on('data', (text) => (log += text))
  onTestFinished(async () => {
    workerd.kill('SIGKILL')
    await pool.end()
    await database.drop()
  })
  const post = async (key: string) => {
    const response = await fetch(`http://127.0.0.1:${port}/orders`, {
      method: 'POST',
      headers: { 'idempotency-key': key },
    })
    return `${response.status} ${await response.text()}`
  }
  const key = randomUUID()
  await eventually(
    'workerd listens',
    async () => workerd.exitCode !== null || (await post(key).then(Boolean, () => false)),
  )
  expect(workerd.exitCode, log).toBeNull()
  return { post, key, pool, log: () => log }
}

test('a guarded pool commits each order once, and its job runs after the response', { timeout: 600_000 }, async () => {
  const { post, key, pool, log } = await onWorkerd(readFileSync('examples/hosts/cloudflare.ts', 'utf8'))
  expect(await post(key), log()).toBe('201 {"id":1}')
  const others = await Promise.all([1, 2, 3].map(() => post(randomUUID())))
  expect(others.sort(), log()).toEqual(['201 {"id":2}', '201 {"id":3}', '201 {"id":4}'])

  const sessions = 'select from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()'
  await eventually('all pools have ended', async () => (await pool.query(sessions)).rowCount === 0)
  expect(log()).not.toMatch(/effectively-once:|error|exception/i)
  expect((await pool.query({ text: 'table receipts order by 1', rowMode: 'array' })).rows.flat()).toEqual([1, 2, 3, 4])
})

test('a stream of Hono is replayed, and one that broke is continued by its retry', { timeout: 600_000 }, async () => {
  const { post, key, log } = await onWorkerd(STREAMS)
  expect(await post(key), log()).toBe('200 order 1 is placed')
  expect(await post('breaks').catch(() => 'cut'), log()).not.toMatch(/placed/)
  await expect.poll(() => post('breaks'), { timeout: 60_000 }).toBe('200 order 2 is placed')
})
