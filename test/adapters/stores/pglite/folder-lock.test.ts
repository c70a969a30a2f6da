import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { lockFolder } from '../../../../src/adapters/stores/pglite/folder-lock.ts'
import { pglite } from '../../../../src/adapters/stores/pglite/index.ts'

const folder = await mkdtemp(join(tmpdir(), 'effectively-once-pglite-'))
afterAll(() => rm(folder, { recursive: true, force: true }))

test('a folder that another process has is refused, and free when that process was killed', async () => {
  const tsx = pathToFileURL(resolve('node_modules/tsx/dist/esm/index.mjs')).href
  const lock = pathToFileURL(resolve('src/adapters/stores/pglite/folder-lock.ts')).href
  const program = `import { lockFolder } from '${lock}'
    lockFolder(${JSON.stringify(folder)})
    console.log('locked')
    setInterval(() => {}, 1_000)`
  const owner = spawn(process.execPath, ['--import', tsx, '--input-type=module', '-e', program], { stdio: 'pipe' })
  await event(owner.stdout, 'data')
  const pool = pglite(folder, { quiet: true })
  await expect(pool.query('select 1')).rejects.toThrow(`${folder} is in use by process ${owner.pid}`)
  await pool.end()

  owner.kill('SIGKILL')
  await event(owner, 'exit')
  lockFolder(folder)()
})
