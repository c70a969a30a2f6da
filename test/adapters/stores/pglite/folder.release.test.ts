import { execFile, spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { pglite } from '../../../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { command } from '../../../support/built.ts'
import { PLAIN_WASM } from '../../../support/plain-wasm.ts'
import { programOf } from '../../../support/processes/program.ts'

const folder = await mkdtemp(join(tmpdir(), 'effectively-once-pglite-'))
const data = join(folder, 'data')
afterAll(() => rm(folder, { recursive: true, force: true }))

test('a folder has one process at a time, and keeps each commit of one that is killed', {
  timeout: 300_000,
}, async () => {
  // A first start was killed in a fresh volume, and the user has added a file since.
  await mkdir(join(data, 'lost+found'), { recursive: true })
  for (const name of ['effectively-once.unfinished', 'PG_VERSION', 'notes.txt']) await writeFile(join(data, name), 'x')
  const shop = spawn(process.execPath, [...PLAIN_WASM, await programOf('pglite-shop.ts'), data], { stdio: 'pipe' })
  const ended = event(shop, 'exit')
  let printed = ''
  shop.stderr.on('data', (chunk) => (printed += chunk))
  const done: number[] = []
  const orders = createInterface(shop.stdout).on('line', (line) => done.push(Number(line)))
  while (done.length < 5) await Promise.race([event(orders, 'line'), ended.then(() => expect.fail(printed))])
  expect(printed).toBe(`effectively-once uses the embedded database in ${data}. For development and tests.\n`)

  const inUse = `${data} is in use by process ${shop.pid}, and only one process at a time can open it`
  const second = pglite(data, { quiet: true, waitMs: 100 })
  await expect(second.query('select 1')).rejects.toThrow(inUse)
  await second.end()
  const env = { ...process.env, DATABASE_URL: `pglite:${data}` }
  const listing = promisify(execFile)(process.execPath, [command(), 'list'], { env })
  await expect(listing).rejects.toMatchObject({ stderr: expect.stringContaining(inUse) })

  // A file watcher starts the next process while the last one still runs.
  const pool = pglite(`file://${data}`, { quiet: true, waitMs: 60_000 })
  const client = await pool.connect()
  const waiting = client.query('select id from orders order by id').finally(() => client.release())
  shop.kill('SIGKILL')
  await ended
  const { rows } = await waiting
  expect(rows.map(({ id }) => id)).toEqual(expect.arrayContaining(done))
  const once = createOnce({ store: postgres(pool) })
  const retry = await once.transaction({ scope: 'orders', key: 'order-1', payload: null }, () => 'ran again')
  expect(retry).toMatchObject({ replayed: true })
  await pool.end()
  expect(await readFile(join(data, 'notes.txt'), 'utf8')).toBe('x')
})

test('a database of another major version is refused with the next step, and opens when that is mended', {
  timeout: 300_000,
}, async () => {
  const major = await readFile(join(data, 'PG_VERSION'))
  const pool = pglite(data, { quiet: true })
  await writeFile(join(data, 'PG_VERSION'), '17\n')
  await expect(pool.query('select 1')).rejects.toThrow(/PostgreSQL 17.*pglite@0\.4.*delete the folder/)
  await writeFile(join(data, 'PG_VERSION'), major)
  await writeFile(join(data, 'postmaster.pid'), '')
  expect((await pool.query('select id from orders')).rowCount).toBeGreaterThan(0)
  await pool.end()
})
