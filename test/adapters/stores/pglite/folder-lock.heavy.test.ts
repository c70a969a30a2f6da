import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { LOCK, lockFolder } from '../../../../src/adapters/stores/pglite/folder-lock.ts'
import { pglite } from '../../../../src/adapters/stores/pglite/index.ts'

const folder = await mkdtemp(join(tmpdir(), 'effectively-once-pglite-'))
afterAll(() => rm(folder, { recursive: true, force: true }))

test('a folder that another process has is refused, and free when that process was killed', async () => {
  const lock = pathToFileURL(resolve('src/adapters/stores/pglite/folder-lock.ts')).href
  const program = `import { lockFolder } from '${lock}'
    lockFolder(${JSON.stringify(folder)})
    console.log('locked')
    setInterval(() => {}, 1_000)`
  const owner = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: 'pipe' })
  await event(owner.stdout, 'data')
  const pool = pglite(folder, { quiet: true, waitMs: 100 })
  await expect(pool.query('select 1')).rejects.toThrow(`${folder} is in use by process ${owner.pid}`)
  await pool.end()

  owner.kill('SIGKILL')
  await event(owner, 'exit')
  lockFolder(folder)()
})

/** A new folder, and the owner that this process writes into its lock. */
function scene() {
  const data = mkdtempSync(join(folder, 'data-'))
  const lock = join(data, LOCK)
  const unlock = lockFolder(data)
  const self = JSON.parse(readFileSync(lock, 'utf8')) as { readonly started?: string; readonly reach?: string }
  unlock()
  return { data, lock, self }
}

const hasFlock = scene().self.reach !== undefined
const CONTAINERS = [{ host: 'f00dcafe' }, { host: hostname(), namespace: 'pid:[1]', started: '1' }]

test('the lock has no name that a file watcher takes for source', () => {
  const { data } = scene()
  const unlock = lockFolder(data)
  expect(readdirSync(data, { recursive: true })).toEqual(['effectively-once.lock'])
  unlock()
  expect(readdirSync(data)).toEqual([])
})

test('the folder that release 0.2.0 has left as its lock is removed', () => {
  const { data, lock } = scene()
  mkdirSync(lock)
  writeFileSync(join(lock, 'owner.json'), JSON.stringify({ pid: process.pid, host: hostname(), started: '1' }))
  utimesSync(lock, 1, 1)
  lockFolder(data)()
  expect(readdirSync(data)).toEqual([])
})

test.runIf(hasFlock).each(CONTAINERS)('the lock of a container holds while it runs, and no longer: %o', (other) => {
  const { data, lock, self } = scene()
  const end = lockFolder(data)
  writeFileSync(lock, JSON.stringify({ ...self, ...other }))
  expect(() => lockFolder(data)).toThrow(`on ${other.host} (another machine or container)`)
  end()
  expect(readdirSync(data)).toEqual([LOCK])
  lockFolder(data)()
})

test.each(CONTAINERS)('if the kernel does not know the owner, the error names the lock to delete: %o', (other) => {
  const { data, lock, self } = scene()
  writeFileSync(lock, JSON.stringify({ ...self, ...other, reach: undefined }))
  expect(() => lockFolder(data)).toThrow(`or delete ${lock}`)
})

test('an empty lock is respected while it may still be written, and removed later', () => {
  const { data, lock } = scene()
  writeFileSync(lock, '')
  expect(() => lockFolder(data)).toThrow('in use by another process')
  utimesSync(lock, 1, 1)
  lockFolder(data)()
})
