/**
 * `npm run test:versions -- [PART...] [--only TEXT]...`: runs tests again on other versions of the servers
 * and the libraries. `--only` takes the files whose path contains the text, instead of the part's own.
 * `EO_TEST_REPORT` names a file for one report of all runs.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { readReport } from '../ci/verdict.ts'
import { CACHE } from './install.ts'
import { NEEDS, type Need, type Provided } from './needs.ts'
import { filesOf, PARTS, type Part, type Project, projectOf } from './parts.ts'
import { joined } from './reports.ts'

const { values, positionals } = parseArgs({
  options: { only: { type: 'string', multiple: true } },
  allowPositionals: true,
})
const parts = (positionals.length > 0 ? positionals : Object.keys(PARTS)).map((name) => {
  const part = PARTS[name]
  if (part === undefined) throw new Error(`there is no part "${name}"; the parts are ${Object.keys(PARTS).join(', ')}`)
  return { name, part, files: filesOf(part, values.only) }
})

const provided = new Map<Need, Provided>()
const summary: string[] = []
const reports: unknown[] = []
for (const { name, part, files } of parts) {
  const startedMs = performance.now()
  let isOk = false
  try {
    isOk = await run(name, part, files)
  } catch (error) {
    console.error(error)
  }
  if (!isOk) process.exitCode = 1
  summary.push(`${name}: ${isOk ? 'passed' : 'failed'} in ${Math.round((performance.now() - startedMs) / 1_000)} s`)
}
console.log(summary.join('\n'))
const reportPath = process.env['EO_TEST_REPORT']
const asked = parts.flatMap(({ files }) => files)
if (reportPath !== undefined) writeFileSync(reportPath, JSON.stringify(joined(reports, asked)))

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
    if (own.length > 0 && !(await runProject(project, own, all))) isOk = false
  }
  return isOk
}

async function runProject(project: Project, files: readonly string[], all: readonly Provided[]): Promise<boolean> {
  const path = [...all.flatMap((one) => one.path ?? []), dirname(process.execPath), process.env['PATH']]
  const args = [resolve('node_modules/vitest/vitest.mjs'), 'run', '--project', project]
  const report = resolve(CACHE, `report-${process.pid}.json`)
  const vitest = spawn(process.execPath, [...args, ...files], {
    cwd: all.find(({ cwd }) => cwd !== undefined)?.cwd,
    // AMQP_URL would name a broker of an unknown version. A copy of the project has no installed servers of its own.
    env: Object.assign(
      { ...process.env, AMQP_URL: '', EO_TEST_REPORT: report, EO_VERSIONS_CACHE: CACHE, PATH: path.join(delimiter) },
      ...all.map(({ env }) => env),
    ),
    stdio: 'inherit',
  })
  const [code] = (await once(vitest, 'close')) as [number | null]
  reports.push(readReport(report))
  rmSync(report, { force: true })
  return code === 0
}
