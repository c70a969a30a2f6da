/** The tests and CI jobs of docs/operate/drills.md, run with the packed package. */
import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { eventually } from '../../support/eventually.ts'
import { exampleOf, installPacked, projectIn, shell } from './user-project.ts'

vi.setConfig({ maxConcurrency: 2 })

let root: string
let server: PostgresService
let admin: pg.Client

beforeAll(async () => {
  ;[root, server] = await Promise.all([installPacked(), startPostgres({ forgetful: true })])
  admin = new pg.Client({ connectionString: server.url })
  await admin.connect()
  await admin.query('create database drill')
})

afterAll(async () => {
  await admin.end()
  await Promise.all([server.stop(), rm(root, { recursive: true, force: true })])
})

const onServer = () => ({ DATABASE_URL: server.urlOf('drill') })

const PASSES = 'export default { start: () => () => {}, effects: () => 1 }'
/** Fails without any fault, so it has few windows. */
const FAILS = 'export default { start: () => () => {}, deliver: [{ job: 1 }, { job: 2 }], effects: () => 3 }'
const WINDOW_LINE =
  /^\s*DUPLICATE: (.+?)\. \S.+\. Again: npx --no effectively-once drill replay d2:orders\.drill\.ts:\S+$/gm
const windowsIn = (output: string): readonly string[] => [...output.matchAll(WINDOW_LINE)].map(([, name = '']) => name)
const FAILING = ['no fault', 'delivery 1 alone', 'delivery 2 alone']

const RUNNERS = [
  {
    runner: 'Vitest',
    example: 'in-tests/vitest.mjs',
    file: 'orders.test.mjs',
    line: 'node node_modules/vitest/vitest.mjs run',
    imports: "import { beforeAll, test } from 'vitest'",
    timesOut: "test('it', { timeout: 1 }, () => drilled)",
  },
  {
    runner: 'Jest',
    example: 'in-tests/jest.cjs',
    file: 'orders.test.js',
    line: 'node node_modules/jest/bin/jest.js --detectOpenHandles --cacheDirectory .cache',
    imports: '',
    timesOut: "test('it', () => drilled, 1)",
  },
  {
    runner: 'node:test',
    example: 'in-tests/node-test.ts',
    file: 'orders.test.mjs',
    line: 'node --test --test-reporter tap',
    imports: "import { before as beforeAll, test } from 'node:test'",
    timesOut: "test('it', { timeout: 1 }, ({ signal }) => { signal.onabort = () => ending.abort(); return drilled })",
  },
]

test.concurrent.for(RUNNERS)(
  'R48: $runner fails with one line for each failing window',
  async ({ example, file, line }) => {
    const project = await projectIn(root, { 'orders.drill.ts': FAILS, [file]: exampleOf(example) })
    const { code, output } = await shell(line, project, onServer())
    expect(windowsIn(output).toSorted(), output).toEqual(FAILING.toSorted())
    expect(output).not.toMatch(/open handle|did not exit|codeHash/)
    expect(code).toBe(1)
  },
)

test.concurrent.for(RUNNERS)('R48: a time-out of $runner leaves no process and no database', async (setUp) => {
  const { runner, file, line, imports, timesOut } = setUp
  const project = await projectIn(root, {
    'orders.drill.ts': `import { writeFileSync } from 'node:fs'
      export default {
        start: () => () => new Promise(() => {}),
        async setUp({ query }) {
          const [{ name }] = await query('select current_database() as name')
          writeFileSync('drill.json', JSON.stringify({ pid: process.pid, prefix: name.replace('template', '') }))
        },
        effects: () => 0,
        settleMs: 600_000,
      }`,
    [file]: `${imports}
      ${runner === 'Jest' ? '' : "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)"}
      const ending = new AbortController()
      const drilled = require('effectively-once/testing').drill('./orders.drill.ts', { signal: ending.signal, workers: 1, ownProcess: true })
      beforeAll(async () => {
        while (!require('node:fs').existsSync('drill.json')) await new Promise((resolve) => setTimeout(resolve, 20))
      }, 100_000)
      ${timesOut}`,
  })
  const { code, output } = await shell(line, project, onServer())
  expect(output).toMatch(/timed out|Exceeded timeout/)
  // Vitest stops reading the output of its worker before it ends it.
  if (runner !== 'Vitest') expect(output).toContain('give the test a few minutes')
  expect(code).toBe(1)
  const { pid, prefix } = JSON.parse(await readFile(join(project, 'drill.json'), 'utf8'))
  await eventually('the drill has ended', () => !isThere(pid))
  expect((await admin.query('select datname from pg_database where starts_with(datname, $1)', [prefix])).rows).toEqual(
    [],
  )
})

test.concurrent('R48: in its own process errors keep their kind, and a test that only checks `passed` gets the lines', async () => {
  const project = await projectIn(root, {
    'orders.drill.ts': FAILS,
    'orders.test.mjs': `import assert from 'node:assert/strict'
      import { test } from 'node:test'
      import { DrillRefused, drill } from 'effectively-once/testing'
      test('it', async () => {
        await assert.rejects(drill('./none.ts', { ownProcess: true }), TypeError)
        await assert.rejects(drill('./orders.drill.ts', { ownProcess: true, env: { NODE_ENV: 'production' } }), DrillRefused)
        let done = 0
        const { passed, windows } = await drill('./orders.drill.ts', { ownProcess: true, onProgress: (progress) => { done = progress.done } })
        assert.deepEqual([passed, done], [false, windows.length])
      })`,
  })
  const { code, output } = await shell('node --test-reporter spec orders.test.mjs', project, onServer())
  expect(windowsIn(output).toSorted(), output).toEqual(FAILING.toSorted())
  expect(code).toBe(0)
})

test.concurrent.for([
  ['vitest', 'node node_modules/vitest/vitest.mjs run --pool threads'],
  ['node:test', 'node --test'],
] as const)('R48: by default the drill file shares globals and errors with a test of %s', async ([runner, line]) => {
  const project = await projectIn(root, {
    'orders.drill.mjs': 'export default { start() {}, effects: () => 1, name: globalThis.nameOfDrill() }',
    'orders.test.mjs': `import assert from 'node:assert/strict'
      import { test } from '${runner}'
      import { drill } from 'effectively-once/testing'
      test('it', { timeout: 100_000 }, async () => {
        const thrown = new RangeError('of the test')
        globalThis.nameOfDrill = () => { throw thrown }
        await assert.rejects(drill('./orders.drill.mjs'), ({ cause }) => cause === thrown)
      })`,
  })
  const { code, output } = await shell(line, project, onServer())
  expect(code, output).toBe(0)
})

test.concurrent('R48: the program of the guide writes the reports of a drill that fails', async () => {
  const project = await projectIn(root, { 'orders.drill.ts': FAILS, 'main.mjs': exampleOf('in-tests/reports.ts') })
  expect((await shell('node main.mjs', project, onServer())).code).toBe(1)
  expect(await reportsOf(project)).toEqual(REPORTS)
})

const REPORTS = ['orders.html', 'orders.json', 'orders.xml']
const reportsOf = async (project: string): Promise<readonly string[]> =>
  (await readdir(join(project, 'drill-reports'))).filter((name) => !name.startsWith('.')).toSorted()

/** The commands of a job after `npm ci`. The programs of GitHub and GitLab only print their arguments. */
function scriptOf(job: string): string {
  const commands = [...exampleOf(`ci/${job}.yml`).matchAll(/^ +- (?:run: )?((?:npx|gh|glab) .+)$/gm)].map(
    ([, line]) => line,
  )
  return ['set -e', 'gh() { echo "release: $*"; }', 'glab() { gh "$@"; }', ...commands].join('\n')
}

const TAG = { GITHUB_REF_NAME: 'v1.0.0', CI_COMMIT_TAG: 'v1.0.0' }

// The first one as in the guide, on a PostgreSQL of its own.
test.concurrent.for([
  ['gitlab', () => ({})],
  ['github', onServer],
] as const)('R48: the commands for %s attach the certificate of a drill that passes', async ([job, env]) => {
  const project = await projectIn(root, { 'orders.drill.ts': PASSES })
  const { code, output } = await shell(scriptOf(job), project, { ...TAG, ...env() })
  expect(output).toContain('release: release create v1.0.0 drill-reports/orders.json --')
  expect(code).toBe(0)
  expect(await reportsOf(project)).toEqual(REPORTS)
  expect(JSON.parse(await readFile(join(project, 'drill-reports/orders.json'), 'utf8'))).toMatchObject({ passed: true })
})

test.concurrent('R48: the job with a service on another host leaves its reports when the drill fails', async () => {
  // 127.1 is this machine, under a name that the drill treats as another host.
  const script = scriptOf('gitlab-service').replace('--allow-host database', '--allow-host 127.1')
  const project = await projectIn(root, { 'orders.drill.ts': FAILS })
  const { code } = await shell(script, project, { DATABASE_URL: server.urlOf('drill').replace('127.0.0.1', '127.1') })
  expect(code).toBe(1)
  expect(await reportsOf(project)).toEqual(REPORTS)
  expect(await readFile(join(project, 'drill-reports/orders.xml'), 'utf8')).toContain('<failure message="DUPLICATE"')
})

function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
