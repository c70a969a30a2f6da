/** The output of a drill: text, page, test cases, certificate, and the exit code. */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, inject, test } from 'vitest'
import type { Certificate } from '../../../tools/drill/report/certificate.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { command } from '../../support/built.ts'
import { DRILL_MS, drillHandler, failed } from './verdicts.ts'

let server: PostgresService
let folder: string

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
  // In the package, so that its tsx is found from there.
  await mkdir('.tmp', { recursive: true })
  folder = await mkdtemp(resolve('.tmp/reports-'))
})

afterAll(async () => {
  await server.stop()
  await rm(folder, { recursive: true, force: true })
})

interface Ran {
  readonly code: number
  readonly out: string
  readonly err: string
}

function cli(words: readonly string[], more: Readonly<Record<string, string>> = {}): Promise<Ran> {
  const env = { ...process.env, DATABASE_URL: server.url, ...more }
  return new Promise((settle) => {
    execFile(
      process.execPath,
      [command(), 'drill', ...words, '--reports', join(folder, 'reports')],
      { env },
      (error, out, err) => {
        settle({ code: error === null ? 0 : Number(error.code), out, err })
      },
    )
  })
}

const HANDLER = 'test/tools/drill/handlers/check-then-insert.ts'

test(
  'R48: a failed drill exits with 1, prints the shortest run, writes its reports, and its token runs that window again',
  async () => {
    const file = (name: string) => join(folder, 'not/there/yet', name)
    const reports = ['--html', file('map.html'), '--junit', file('drill.xml'), '--certificate', file('drill.json')]
    const { code, out, err } = await cli([HANDLER, '--throw-away', 'postgres', '--tokens', ...reports])
    expect(code, err).toBe(1)
    // The windows share their cause, so the command prints only the first one that fails.
    expect(out.match(/^DUPLICATE: .+\n +1\. process 1: POST \/orders arrives\n/gm)).toHaveLength(1)
    expect(out).toMatch(/^ +\d+\. effects: [23], promised 1\n {3}fix: .*unique index on `orders \(ref\)`/m)
    expect(out.trim().split('\n').at(-1)).toMatch(
      /^drill check-then-insert: (13 passed, 2|12 passed, 3) failed, of 15 windows; first verdict [\d.]+ s, [\d.]+ s in all$/,
    )
    // Three deliveries at once may or may not overlap. All reports have to agree.
    const failed = Number(/passed, (\d) failed/.exec(out)?.[1])
    // A pipe gets no progress lines.
    expect(err.trim()).toBe('error: the drill failed; see above')

    const certificate = JSON.parse(await readFile(file('drill.json'), 'utf8')) as Certificate
    expect(certificate).toMatchObject({
      format: 1,
      drill: 'check-then-insert',
      passed: false,
      windows: { found: 15, run: 13, reached: 15, failed },
      boundaries: ['sql:1:select from orders', 'sql:2:insert into orders'],
    })
    expect(certificate.codeHash).toMatch(/^[0-9a-f]{64}$/)
    expect(Object.keys(certificate.versions)).toEqual(['node', 'postgres'])
    expect(certificate.verdicts).toContainEqual({
      window: 'delivered twice before sql:2:insert into orders',
      verdict: 'DUPLICATE',
      reached: true,
      passed: false,
      counts: { effects: 2 },
      status: 'failed',
      fix: expect.stringContaining('unique index'),
      docs: expect.stringContaining('drill-findings.md#missing-unique-index'),
      token: `d2:${HANDLER}:during:before:sql:2:insert+into+orders`,
    })

    const xml = await readFile(file('drill.xml'), 'utf8')
    expect(xml).toContain(`<testsuite name="check-then-insert" tests="15" failures="${failed}"`)
    expect(xml.match(/<testcase /g)).toHaveLength(15)
    expect(xml.match(/<failure message="DUPLICATE">/g)).toHaveLength(failed)

    const page = await readFile(file('map.html'), 'utf8')
    expect(page).toContain('<th scope="row">sql:2:insert into orders')
    expect(page).toContain('Read the guide: Missing unique index')
    expect(page).not.toMatch(/<script|https?:\/\//)

    const [, token = ''] = /^DUPLICATE +(\S+:during:\S+)$/m.exec(out) ?? []
    const again = await cli(['replay', token, '--throw-away', 'postgres'])
    expect(again.code, again.err).toBe(1)
    expect(again.out).toContain('FAIL delivered twice before sql:2:insert into orders')
    expect(again.out).toMatch(/^ +12\. effects: 2, promised 1$/m)
    expect(again.out).toContain('0 passed, 1 failed, of 1 window;')
  },
  DRILL_MS,
)

test.concurrent(
  'T15: a refused or invalid drill exits with 2 and one line that names the remedy',
  async () => {
    const written = async (name: string, text: string): Promise<string> => {
      await writeFile(join(folder, name), text)
      return join(folder, name)
    }
    const cases: readonly (readonly [file: string, message: RegExp, env?: Readonly<Record<string, string>>])[] = [
      [HANDLER, /--throw-away postgres$/],
      [HANDLER, /^error: NODE_ENV is production/, { NODE_ENV: 'production' }],
      [
        HANDLER,
        /^error: the database is on another machine, 127\.1/,
        // The server of this run, in a spelling that the drill does not take for this machine.
        { DATABASE_URL: inject('postgresUrl').replace('127.0.0.1', '127.1') },
      ],
      [HANDLER, /^error: the URL of the database must look like/, { DATABASE_URL: 'shop_test' }],
      ['nowhere.ts', /nowhere\.ts does not exist$/],
      ['src/shared/waiting.ts', /a drill file exports { start, effects } by default$/],
      [
        await written('broken.ts', 'export default {\n  start: = 1 }'),
        /broken\.ts cannot be compiled: .*broken\.ts:2:10: Unexpected "="$/,
      ],
      [
        await written('broken.mjs', 'export default = {}'),
        /broken\.mjs cannot be loaded: SyntaxError: .*; node --check .* shows the place$/,
      ],
      [
        await written('alone.mjs', "import 'not-there'"),
        /alone\.mjs cannot be loaded: .*Cannot find package 'not-there'$/,
      ],
    ]
    for (const [file, message, env = {}] of cases) {
      const { code, out, err } = await cli([file], env)
      const lines = [expect.stringMatching(/^Reports: /), expect.stringMatching(message)]
      expect({ code, out, lines: err.trim().split('\n') }).toEqual({ code: 2, out: '', lines })
    }
    const away = await cli([HANDLER], { DATABASE_URL: 'postgres://u@127.0.0.1:1/test' })
    expect(away).toMatchObject({ code: 1, out: '' })
    expect(away.err).toMatch(/^Reports: .+\nerror: the database at 127\.0\.0\.1:1 cannot be reached: .+\n$/)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a passed drill ends with 0, and with --json prints its certificate and nothing else',
  async () => {
    const { code, out, err } = await cli(['test/tools/drill/handlers/job.ts', '--throw-away', 'postgres', '--json'])
    const certificate = JSON.parse(out) as Certificate
    expect(certificate).toMatchObject({ drill: 'job', passed: true, windows: { failed: 0 } })
    expect({ code, err }).toEqual({ code: 0, err: '' })
  },
  DRILL_MS,
)

test.concurrent(
  'R48: with pairs, the process that recovers from a fault gets a second fault',
  async () => {
    const result = await drillHandler('job', { databaseUrl: server.url, throwAway: 'postgres', pairs: true })
    expect(failed(result)).toEqual([])
    const pairs = result.windows.filter(({ window }) => window.second !== undefined).map(({ name }) => name)
    expect(pairs).toContain('kill before sql:1:insert into done, then kill after sql:1:insert into done in process 2')
    expect(pairs).toContain(
      'answer lost after sql:1:insert into done, then kill before sql:2:insert into done in process 1',
    )
  },
  DRILL_MS,
)
