/** The command `relay` runs for long, so it does the maintenance of a process with a loop. */
import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { ROW_MS } from '../../../src/domain/process/timer.ts'
import { createOnce } from '../../../src/index.ts'
import { command, install } from '../../support/built.ts'
import { migratedDatabase } from '../../support/database.ts'

/** It also shortens the minute between two rows, and prints when a purge is planned. */
const RELAY = `import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'
const { setInterval, setTimeout } = globalThis
globalThis.setInterval = (fire, ms, ...rest) => setInterval(fire, ms === ${ROW_MS} ? 100 : ms, ...rest)
globalThis.setTimeout = (fire, ...rest) => {
  if (fire.name === 'purgeNow') console.log('purge planned')
  return setTimeout(fire, ...rest)
}
export const relay = { broker: memoryBroker() }
`
const APPLICATION = `export const once = createOnce({ store: postgres(new pg.Pool({ connectionString: process.env.DATABASE_URL })) })
await once.worker({ kinds: [once.define('mail', { handler() {} })] }).start()`

test.for([
  {
    name: 'with the once of an application that starts a worker, and purges',
    config: RELAY + APPLICATION,
    purges: true,
  },
  { name: 'without a once, and does not purge', config: RELAY, purges: false },
])('relay writes its row $name', async ({ config, purges }) => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-cli-relay-'))
  onTestFinished(async () => {
    await pool.end()
    await rm(folder, { recursive: true, force: true })
    await database.drop()
  })
  await install(folder, 'pg', 'effectively-once')
  await writeFile(join(folder, 'effectively-once.config.mjs'), config)
  const env = { ...process.env, NODE_ENV: 'production', DATABASE_URL: database.url }
  const child = spawn(process.execPath, [command(), 'relay'], { cwd: folder, env, stdio: ['ignore', 'pipe', 'ignore'] })
  const ended = event(child, 'close')
  let out = ''
  child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()))
  try {
    const { admin } = createOnce({ store: postgres(pool) })
    const pids = async () =>
      (await admin.processes()).filter(({ parts }) => parts.some(({ part }) => part === 'relay')).map(({ pid }) => pid)
    await expect.poll(pids, { timeout: 60_000 }).toEqual([child.pid])
  } finally {
    child.kill('SIGTERM')
    await ended
  }
  expect(out.includes('purge planned')).toBe(purges)
})
