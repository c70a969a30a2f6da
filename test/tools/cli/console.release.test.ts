/** The console of the built package: the command, the examples, and an application's bundle. */
import { execFile, spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { rolldown } from 'rolldown'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { withFlags } from '../../../console/parts/format.ts'
import { command } from '../../support/built.ts'
import { loaderFor } from '../../support/compiled-example.ts'
import { migratedDatabase } from '../../support/database.ts'
import { ask, listening, send } from '../../support/http/console.ts'
import { quickPglite } from '../../support/quick-pglite.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())
const env = { ...process.env, DATABASE_URL: database.url }
const run = (...words: string[]) => promisify(execFile)(process.execPath, words, { env })

async function started(words: readonly string[], more: object = {}) {
  const child = spawn(process.execPath, words, { env: { ...env, ...more }, stdio: ['ignore', 'pipe', 'ignore'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  for await (const url of createInterface(child.stdout)) return { child, url }
  throw new Error('it printed no address')
}

test('the command needs its token and a local Host, and ends at a signal', async () => {
  const { child, url } = await started([command(), 'console'])
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[0-9a-f]{48}$/)
  expect(await ask(url, 'session')).toMatchObject({ name: userInfo().username, role: 'operator' })
  expect(await ask(`${url}/`, 'audit', {}, { host: 'localhost:8022' })).toMatchObject({ entries: [] })
  for (const wrong of [new URL(url).origin, `${url.slice(0, -1)}x`, `${url}0`]) {
    expect((await send(wrong)).statusCode).toBe(403)
  }
  expect((await send(url, { host: 'localhost.other.test' })).statusCode).toBe(403)
  child.kill('SIGINT')
  expect(await event(child, 'exit')).toEqual([0, null])
})

test('the command takes a name and a role, and refuses wrong flags', async () => {
  const { url } = await started([command(), 'console', '--read-only', '--actor', 'ann'])
  expect(await ask(url, 'session')).toMatchObject({ name: 'ann', role: 'viewer' })
  const taken = new URL(await listening(() => {})).port
  for (const flag of [`--port=${taken}`, '--port=70000', '--actor=']) {
    await expect(run(command(), 'console', flag)).rejects.toMatchObject({ code: 2 })
  }
})

test('a command of the page names the schema or the file of its console, and no address', async () => {
  await run(command(), 'migrate', '--schema', 'other')
  const flagsOf = async (...words: string[]) =>
    String((await ask((await started([command(), 'console', ...words])).url, 'session'))['flags'])
  expect(
    withFlags('npx --no effectively-once account -- -k', await flagsOf('--schema=other', '--database', database.url)),
  ).toBe('npx --no effectively-once account --database URL --schema other -- -k')
  const folder = await mkdtemp(join(tmpdir(), 'console-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'my once.mjs')
  await writeFile(file, 'export const relay = { broker: {} }')
  expect(await flagsOf('--config', file)).toBe(`--config '${file}'`)
})

test.for(['js', 'cjs'])('the page survives a bundler (%s), and the console lets the process end', async (ending) => {
  const folder = await mkdtemp(join(tmpdir(), 'console-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const from = (entryPoint: string) => JSON.stringify(resolve(`dist/${entryPoint}index.${ending}`))
  const program = `import { createOnce } from ${from('')}
    import { postgres } from ${from('stores/postgres/')}
    import { operatorConsole } from ${from('console/')}
    const once = createOnce({ store: postgres({ connect: () => new Promise(() => {}), query() {} }) })
    const { fetch } = operatorConsole(once, { authorize: () => ({ name: 'ann', role: 'viewer' }) })
    console.log(await (await fetch(new Request('http://127.0.0.1:1/'))).text())`
  await writeFile(join(folder, 'main.mjs'), program)
  const build = await rolldown({ input: join(folder, 'main.mjs'), platform: 'node', logLevel: 'silent' })
  await build.write({ dir: folder, entryFileNames: 'bundle.mjs', codeSplitting: false })
  for (const file of ['main.mjs', 'bundle.mjs']) expect((await run(join(folder, file))).stdout).toContain('<noscript>')
})

const examples = (await readdir('examples/console')).filter((name) => name !== 'shop.ts')

test.for(examples)('examples/console/%s lets in only the staff', async (name) => {
  const quick = await quickPglite()
  const own = { ...quick.env, PORT: '0', STAFF_SESSION: 's', TSX_TSCONFIG_PATH: 'examples/tsconfig.json' }
  const file = `examples/console/${name}`
  const { url } = await started([...quick.args, ...loaderFor(file), file], own)
  expect(await ask(url, 'session', {}, { cookie: 'session=s' })).toMatchObject({ role: 'operator' })
  expect((await send(url)).statusCode).toBe(403)
})
