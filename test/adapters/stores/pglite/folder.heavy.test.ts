import { execFile, spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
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
  const shop = spawn(process.execPath, [...PLAIN_WASM, await programOf('pglite-shop.ts'), data], { stdio: 'pipe' })
  const ended = event(shop, 'exit')
  let printed = ''
  shop.stderr.on('data', (chunk) => (printed += chunk))
  const done: number[] = []
  const orders = createInterface(shop.stdout).on('line', (line) => done.push(Number(line)))
  while (done.length < 5) await Promise.race([event(orders, 'line'), ended.then(() => expect.fail(printed))])
  expect(printed).toBe(`effectively-once uses the embedded database in ${data}. For development and tests.\n`)

  const inUse = `${data} is in use by process ${shop.pid}, and only one process at a time can open it`
  const second = pglite(data, { quiet: true })
  await expect(second.query('select 1')).rejects.toThrow(inUse)
  await second.end()
  const env = { ...process.env, DATABASE_URL: `pglite:${data}` }
  const listing = promisify(execFile)(process.execPath, [command(), 'list'], { env })
  await expect(listing).rejects.toMatchObject({ stderr: expect.stringContaining(inUse) })

  shop.kill('SIGKILL')
  await ended
  const pool = pglite(data, { quiet: true })
  const { rows } = await pool.query('select id from orders order by id')
  expect(rows.map(({ id }) => id)).toEqual(expect.arrayContaining(done))
  const once = createOnce({ store: postgres(pool) })
  const retry = await once.transaction({ scope: 'orders', key: 'order-1', payload: null }, () => 'ran again')
  expect(retry).toMatchObject({ replayed: true })
  await pool.end()
})
