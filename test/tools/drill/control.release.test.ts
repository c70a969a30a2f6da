/** However the command ends, it has printed and saved what it found. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { watchedDrill } from '../../../tools/drill/drill.ts'
import type { Certificate } from '../../../tools/drill/report/certificate.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { command } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { DRILL_MS, drillHandler } from './verdicts.ts'

let server: PostgresService
let root: string

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
  await mkdir('.tmp', { recursive: true })
  root = await mkdtemp(resolve('.tmp/control-'))
})

afterAll(async () => {
  await server.stop()
  await rm(root, { recursive: true, force: true })
})

const WRONG = resolve('test/tools/drill/handlers/counts-each-time.ts')
const RIGHT = resolve('test/tools/drill/handlers/job.ts')
/** The first window fails, and the second never ends. */
const ENDLESS = [WRONG, '--only', 'delivered again', '--only', 'connection reset']

async function start(words: readonly string[], env: Readonly<Record<string, string>> = {}, folder?: string) {
  const cwd = folder ?? (await mkdtemp(join(root, 'project-')))
  const child = spawn(process.execPath, [command(), 'drill', ...words, '--throw-away', 'postgres', '--workers', '1'], {
    cwd,
    // A process group of its own, because a terminal signals the whole group.
    detached: true,
    env: { ...process.env, DATABASE_URL: server.url, ...env },
  })
  const printed = { out: '', err: '' }
  child.stdout.on('data', (text: Buffer) => {
    printed.out += text.toString()
  })
  child.stderr.on('data', (text: Buffer) => {
    printed.err += text.toString()
  })
  const report = (name: string): Promise<string> => readFile(join(cwd, 'drill-reports', name), 'utf8')
  return {
    cwd,
    printed,
    code: once(child, 'close').then(([code]) => code as number | null),
    signal: (name: NodeJS.Signals) => process.kill(-(child.pid ?? 0), name),
    report,
    certificate: async (name = 'credit') => JSON.parse(await report(`${name}.json`)) as Certificate,
  }
}

const statusOf = ({ verdicts }: Certificate, part: string) =>
  verdicts.find(({ window }) => window.includes(part))?.status

test.concurrent.each([
  ['Ctrl+C with a private PostgreSQL', ['SIGINT'], { DATABASE_URL: '' }, 130, 'interrupted'],
  ['Ctrl+C and a second signal', ['SIGINT', 'SIGTERM'], {}, expect.toBeOneOf([130, 143]), 'interrupted'],
  ['SIGTERM', ['SIGTERM'], {}, 143, 'interrupted'],
  ['SIGKILL', ['SIGKILL'], {}, null, 'running'],
] as const)(
  'R48: after %s the failure is printed and saved, and the window under way is not run',
  async (_, signals, env, code, endedEarly) => {
    const drill = await start(ENDLESS, env)
    await eventually('the failure is printed', () => drill.printed.out.includes('DUPLICATE: delivered again'))
    for (const signal of signals) drill.signal(signal)
    expect(await drill.code).toEqual(code)
    const certificate = await drill.certificate()
    expect(certificate).toMatchObject({ outcome: 'failed', endedEarly, complete: false, windows: { failed: 1 } })
    expect(statusOf(certificate, 'connection reset')).toBe('not run')
    expect(await drill.report('credit.xml')).toContain('<failure message="DUPLICATE">')
    expect(await drill.report('credit.html')).toContain('DUPLICATE')
    expect(drill.printed.out.match(/^DUPLICATE: /gm)).toHaveLength(1)
    if (code !== null) expect(drill.printed.out).toMatch(/^Reports: drill-reports.credit\.html, .*\ndrill credit: /m)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: --bail ends at the everyday failure, and --json prints one value although the drill fails',
  async () => {
    const drill = await start([WRONG, '--bail', '--json'])
    expect(await drill.code).toBe(1)
    expect(JSON.parse(drill.printed.out)).toMatchObject({ endedEarly: 'bail', windows: { run: 2, failed: 1 } })
    expect(drill.printed.err).toMatch(/^DUPLICATE: delivered again\n/)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: --only exits with 0 if its windows pass, and a later error replaces the green reports',
  async () => {
    const good = await start([RIGHT, '--only', 'KILL AFTER'])
    expect(await good.code, good.printed.err).toBe(0)
    expect(await good.certificate('job')).toMatchObject({ outcome: 'chosen windows passed', windows: { run: 2 } })
    const refused = await start([RIGHT], { NODE_ENV: 'production' }, good.cwd)
    expect(await refused.code).toBe(2)
    const names = await readdir(join(good.cwd, 'drill-reports'))
    expect(names.toSorted()).toEqual(['.gitignore', 'job.html', 'job.json', 'job.xml'])
    for (const name of ['job.html', 'job.json', 'job.xml']) expect(await good.report(name)).toContain('is production')
  },
  DRILL_MS,
)

test.concurrent(
  'R48: --quick passes a right handler after ten runs, and --budget cuts a drill short without a failure',
  async () => {
    const quick = await start([RIGHT, '--quick', '--budget', '300'])
    expect(await quick.code, quick.printed.err).toBe(0)
    expect(await quick.certificate('job')).toMatchObject({ chosenBy: 'quick', complete: false, windows: { run: 10 } })
    const short = await start([RIGHT, '--pairs', '--budget', '1'])
    expect(await short.code).toBe(1)
    expect(short.printed.out).toMatch(/ 0 failed, \d+ not run, of /)
    expect(short.printed.err).toBe('error: no window failed, but the time of --budget was used up\n')
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a default folder that cannot be written is a warning, and a named one is an error',
  async () => {
    const cwd = await mkdtemp(join(root, 'project-'))
    await writeFile(join(cwd, 'drill-reports'), '')
    const unnamed = await start([RIGHT, '--only', 'no fault', '--junit', 'out/job.xml'], {}, cwd)
    expect(await unnamed.code).toBe(0)
    expect(unnamed.printed.err).toMatch(/^warning: drill-reports cannot be written; .*\n$/)
    expect(unnamed.printed.out).toMatch(/^Reports: out.job\.xml$/m)
    const named = await start([RIGHT, '--only', 'no fault', '--reports', 'drill-reports'], {}, cwd)
    expect(await named.code).toBe(1)
    expect(named.printed.err).toMatch(/^error: --reports cannot be written: /)
  },
  DRILL_MS,
)

test.concurrent('R48: after an error before the first run the output says where the reports are', async () => {
  const drill = await start(['none.drill.ts'])
  expect(await drill.code).toBe(2)
  expect(drill.printed.err).toMatch(/^Reports: drill-reports.none\.html, .*\nerror: .* does not exist\n$/)
  expect(await drill.certificate('none')).toMatchObject({ outcome: 'error' })
})

test.concurrent(
  'R48: an error in one window keeps the results of the others',
  async () => {
    // Only "delivered again" has three effects here, and it runs before the kill.
    const drill = await start([WRONG, '--only', 'delivered again', '--only', 'kill after'], { COUNT_FAILS_AT: '3' })
    expect(await drill.code).toBe(1)
    expect(drill.printed.out).toMatch(/^ERROR: delivered again\n.*the count is broken\n/)
    const certificate = await drill.certificate()
    expect(certificate).toMatchObject({ outcome: 'error', error: expect.stringContaining('the count is broken') })
    expect([statusOf(certificate, 'delivered again'), statusOf(certificate, 'kill after')]).toEqual([
      'not run',
      'failed',
    ])
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a name that matches no window is an error that lists the names, and carries the result so far',
  async () => {
    const only = ['delivered again', 'kill befor the insert']
    const drill = drillHandler('job', { databaseUrl: server.url, throwAway: 'postgres', workers: 1, only })
    await expect(drill).rejects.toThrow(/"kill befor the insert"; .*\n {2}kill before sql:1:insert into done\n/s)
    await expect(drill).rejects.toHaveProperty('result.windows.0.status', 'passed')
  },
  DRILL_MS,
)

test.concurrent(
  'R48: the name of a pair runs that pair and its first fault',
  async () => {
    const first = 'kill before sql:1:insert into done'
    const only = `${first}, then kill after sql:1:insert into done in process 2`
    const result = await drillHandler('job', { databaseUrl: server.url, throwAway: 'postgres', workers: 1, only })
    expect(result.windows.filter(({ passed }) => passed).map(({ name }) => name)).toEqual(['no fault', first, only])
    expect(result.passed).toBe(true)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: quick cancels a run that never ends at its time limit, and does not pass',
  async () => {
    // As if the command had started 23 seconds ago.
    const watcher = { beganAt: performance.now() - 23_000 }
    const options = { databaseUrl: server.url, throwAway: 'postgres', workers: 1, quick: true }
    const result = await watchedDrill('test/tools/drill/handlers/interrupted.ts', options, watcher)
    expect(result).toMatchObject({ passed: false, endedEarly: 'time limit', windows: [{ status: 'not run' }] })
  },
  DRILL_MS,
)

test(
  'drill: a count that leaves its connection open ends the drill with reports, and the error says what to do',
  async () => {
    const drill = await start([
      resolve('test/tools/drill/handlers/count-stays-connected.ts'),
      '--only',
      'delivered again',
    ])
    expect(await drill.code).toBe(1)
    expect(drill.printed.err).toContain('must close it before it returns')
    expect(await drill.certificate('count-stays-connected')).toMatchObject({ outcome: 'error', endedEarly: 'error' })
  },
  DRILL_MS,
)
