/** examples/hosts/cloudflare.ts on workerd, the runtime of Cloudflare Workers. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { copyFileSync, writeFileSync } from 'node:fs'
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

test('a guarded pool commits each order once, and its job runs after the response', { timeout: 600_000 }, async () => {
  const folder = await withPackage({ workerd: '1.20261217.1', esbuild: '0.28.2', pg: '8.23.1' })
  const [database, port] = await Promise.all([migratedDatabase(), freePort()])
  const pool = new pg.Pool({ connectionString: database.url })
  await pool.query('create table orders (id serial); create table receipts (order_id int)')
  copyFileSync('examples/hosts/cloudflare.ts', join(folder, 'worker.ts'))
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
  expect(await post(key), log).toBe('201 {"id":1}')
  const others = await Promise.all([1, 2, 3].map(() => post(randomUUID())))
  expect(others.sort(), log).toEqual(['201 {"id":2}', '201 {"id":3}', '201 {"id":4}'])

  const sessions = 'select from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()'
  await eventually('all pools have ended', async () => (await pool.query(sessions)).rowCount === 0)
  expect(log).not.toMatch(/effectively-once:|error|exception/i)
  expect((await pool.query({ text: 'table receipts order by 1', rowMode: 'array' })).rows.flat()).toEqual([1, 2, 3, 4])
})
