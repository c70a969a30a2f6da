/**
 * `npm run test:versions -- [PART...] [--only TEXT]...`: runs tests again on the oldest and the newest versions of Node.js,
 * the servers and the libraries. `--only` takes the files whose path contains the text, instead of the part's own.
 * The reports of all parts become one, which scripts/ci reads.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import type { Report } from '../ci/verdict.ts'
import { CACHE } from './install.ts'
import { NEEDS, type Need, type Provided } from './needs.ts'
import { filesOf, PARTS, type Part, type Project, projectOf } from './parts.ts'

const REPORT = '.tmp/test-versions.json'

const { values, positionals } = parseArgs({
  options: { only: { type: 'string', multiple: true } },
  allowPositionals: true,
})
const parts = (positionals.length > 0 ? positionals : Object.keys(PARTS)).map((name) => {
  const part = PARTS[name]
  if (part === undefined) throw new Error(`there is no part "${name}"; the parts are ${Object.keys(PARTS).join(', ')}`)
  return { name, part, files: filesOf(part, values.only) }
})

mkdirSync('.tmp', { recursive: true })
const provided = new Map<Need, Provided>()
const testResults: Report['testResults'][number][] = []
const summary: string[] = []
for (const { name, part, files } of parts) {
  const startedMs = performance.now()
  let isOk = false
  try {
    isOk = await run(name, part, files)
  } catch (error) {
    console.error(error)
    testResults.push({ name, status: 'failed', message: String(error), assertionResults: [] })
  }
  if (!isOk) process.exitCode = 1
  summary.push(`${name}: ${isOk ? 'passed' : 'failed'} in ${Math.round((performance.now() - startedMs) / 1_000)} s`)
  // After each part, because a time limit may end this process.
  writeFileSync(REPORT, JSON.stringify({ testResults }))
}
console.log(summary.join('\n'))

async function run(name: string, part: Part, files: readonly string[]): Promise<boolean> {
  const all: Provided[] = []
  for (const need of part.needs) {
    const one = provided.get(need) ?? (await NEEDS[need]())
    provided.set(need, one)
    all.push(one)
  }
  console.log(`\n-- ${name}: ${all.map(({ versions }) => versions).join(', ')}`)
  let isOk = true
  // One run for each project, because a file that has several sizes would run in all projects of a run.
  for (const project of ['quick', 'heavy', 'release'] as const) {
    const own = files.filter((file) => projectOf(file, part) === project)
    if (own.length > 0 && !(await runProject(name, project, own, all))) isOk = false
  }
  return isOk
}

async function runProject(
  name: string,
  project: Project,
  files: readonly string[],
  all: readonly Provided[],
): Promise<boolean> {
  const report = resolve(`.tmp/test-versions-${name}-${project}.json`)
  rmSync(report, { force: true })
  const path = [...all.flatMap((one) => one.path ?? []), dirname(process.execPath), process.env['PATH']]
  const args = [resolve('node_modules/vitest/vitest.mjs'), 'run', '--project', project]
  const vitest = spawn('node', [...args, ...files], {
    cwd: all.find(({ cwd }) => cwd !== undefined)?.cwd,
    // AMQP_URL would name a broker of an unknown version. A copy of the project has no installed servers of its own.
    env: Object.assign(
      { ...process.env, AMQP_URL: '', EO_VERSIONS_CACHE: CACHE, EO_TEST_REPORT: report, PATH: path.join(delimiter) },
      ...all.map(({ env }) => env),
    ),
    stdio: 'inherit',
  })
  const [code] = (await once(vitest, 'close')) as [number | null]
  for (const file of (JSON.parse(readFileSync(report, 'utf8')) as Report).testResults) {
    const assertionResults = file.assertionResults.map((test) => ({ ...test, fullName: `[${name}] ${test.fullName}` }))
    testResults.push({ ...file, name: `[${name}] ${file.name}`, assertionResults })
  }
  return code === 0
}
