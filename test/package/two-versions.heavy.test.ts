/** Processes that load two builds of the package: copies of dist/ with other version numbers. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { manifest } from '../../scripts/build/entry-points.ts'
import { command } from '../support/built.ts'

/** As text, the older version is the greater one. */
const [OLD, NEW] = ['0.9.0', '0.10.0']

let folder: string
beforeAll(() => {
  command()
  mkdirSync('.tmp', { recursive: true })
  folder = mkdtempSync(resolve('.tmp/two-versions-'))
  const built = readdirSync('dist', { recursive: true, encoding: 'utf8' }).filter((file) => /\.(c?js|json)$/.test(file))
  for (const version of [OLD, NEW]) {
    for (const file of built) {
      const copy = join(folder, version, file)
      cpSync(join('dist', file), copy)
      const code = readFileSync(copy, 'utf8')
      if (code.includes(manifest().version)) writeFileSync(copy, code.replaceAll(manifest().version, version))
    }
  }
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
})
afterAll(() => rmSync(folder, { recursive: true }))

/** The lines that `program` prints. Its timers are fake, and `start` prints each warning with the version that gave it. */
async function linesOf(program: string): Promise<readonly string[]> {
  const prelude = `
    import { mock } from 'node:test'
    const [OLD, NEW] = ['${OLD}', '${NEW}']
    const load = (version, file = 'index.js') => import('./' + version + '/' + file)
    async function start(version, { extension = 'js', ...options } = {}) {
      const { createOnce } = await load(version, 'index.' + extension)
      const { memory } = await load(version, 'testing/index.' + extension)
      const onEvent = ({ code, message }) => console.log(version, code, message)
      return createOnce({ store: memory(), onEvent, ...options })
    }
    mock.timers.enable({ apis: ['setTimeout'] })
    const later = () => mock.timers.tick(60_000)`
  const words = ['--no-warnings', '--input-type=module', '-e', `${prelude}\n${program}`]
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: folder })
  return stdout.split('\n').slice(0, -1)
}

const WARNING = expect.stringMatching(/^0\.10\.0 two-versions .* 0\.10\.0 .* 0\.9\.0\. .*npm ls effectively-once/)

test('the newer version warns at createOnce if the older one was loaded first, and only once', async () => {
  const program = `await start(OLD); await start(NEW); console.log('started'); await start(NEW); later()`
  expect(await linesOf(program)).toEqual([WARNING, 'started'])
})

test('the newer version warns later if the older one is loaded after createOnce', async () => {
  const program = `await start(NEW); await start(OLD); console.log('started'); later()`
  expect(await linesOf(program)).toEqual(['started', WARNING])
})

test('a quiet once does not use up the warning', async () => {
  const program = `await load(OLD); await start(NEW, { quiet: true, onEvent: undefined }); await start(NEW)`
  expect(await linesOf(program)).toEqual([WARNING])
})

test('the later look does not keep the process alive', async () => {
  const program = `mock.timers.reset(); await start(NEW); console.log(process.getActiveResourcesInfo().includes('Timeout'))`
  expect(await linesOf(program)).toEqual(['false'])
})

test('the ES modules and the CommonJS files of one version share their state, and do not warn', async () => {
  const program = `
    const once = await start(NEW)
    await start(NEW, { extension: 'cjs' })
    const { idempotency } = await load(NEW, 'frameworks/fetch/index.cjs')
    console.log(typeof idempotency(once, { scope: () => 'shop', operation: 'POST /' }, () => new Response()))
    later()`
  expect(await linesOf(program)).toEqual(['function'])
})

test('a version does not get the context of a request that another version guards, but recognises its errors', async () => {
  const program = `
    const [old, once] = [await start(OLD), await start(NEW, { onEvent() {} })]
    const entryPoints = { [OLD]: await load(OLD, 'frameworks/express/index.js'), [NEW]: await load(NEW, 'frameworks/express/index.js') }
    const { default: express } = await import('express')
    const guard = entryPoints[OLD].idempotency(old, { scope: () => 'shop', writes: 'none' })
    const app = express().post('/', guard, (request, response) => {
      console.log(entryPoints[OLD].onceOf(old, request).key)
      try { entryPoints[NEW].onceOf(once, request) } catch (error) { console.log(error.message) }
      response.end()
    })
    mock.timers.reset()
    const server = app.listen(0, '127.0.0.1', async () => {
      await fetch('http://127.0.0.1:' + server.address().port, { method: 'POST', headers: { 'idempotency-key': 'order-abc' } })
      const error = await old.transaction({ scope: 'shop', key: '', payload: null }, () => 1).catch((error) => error)
      console.log((await load(NEW)).isOnceError(error))
      server.close()
    })`
  expect(await linesOf(program)).toEqual(['order-abc', expect.stringContaining('is not guarded'), 'true'])
})

test('each global that two versions make has its version in the name, except the open folders of PGlite', async () => {
  const program = `
    for (const version of [OLD, NEW]) {
      await load(version, 'stores/pglite/index.js')
      const { createOperation, memoryStorage } = await load(version, 'client/index.js')
      const fetch = async () => Response.json({})
      await createOperation({ url: 'http://127.0.0.1:1/', body: {}, storage: memoryStorage(), fetch })()
    }
    const names = Object.getOwnPropertySymbols(globalThis).map(({ description }) => description)
    console.log(names.filter((name) => /^effectively-once(?! \\d)|budgets/.test(name)).sort().join('\\n'))`
  expect(await linesOf(program)).toEqual([
    `effectively-once ${NEW} client budgets`,
    `effectively-once ${OLD} client budgets`,
    'effectively-once.pglite.open',
  ])
})
