/**
 * `npm run windows`: traces every statement, publish and call of this package (scripts/windows/paths), finds the
 * windows in the traces, kills a real process in each of them, delivers again, and counts the effects.
 *
 * `--only TEXT` paths whose name contains it, several separated by | ·
 * `--workers N` paths at once, 1 to 8, default 3 · `--trace` only prints the steps · `--json` prints the full
 * result before the last line. The last line is `windows: 160 found, 160 reached`. The exit code is 1 if a window was not
 * reached, if a kill caused a bad verdict, or if all paths together have fewer than 150 windows.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { inPool } from '../../src/shared/in-pool.ts'
import { compile } from '../../tools/drill/file/compile.ts'
import type { DrillFile } from '../../tools/drill/file/format.ts'
import { steps as storyOf } from '../../tools/drill/report/story.ts'
import { boundaryText } from '../../tools/drill/run/boundary.ts'
import { isGood } from '../../tools/drill/run/judge.ts'
import { startPostgres } from '../../tools/services/postgres.ts'
import { startRabbit } from '../../tools/services/rabbitmq.ts'
import { type PathResult, runPath } from './run.ts'
import { summary } from './summary.ts'

const SOURCE = resolve('scripts/windows/paths/entry.ts')
const WORKERS_MAX = 8
/** Runs of one path at once. Most of the time they wait for the lease of a dead owner. */
const RUNS_PER_PATH = 2

const { values: asked } = parseArgs({
  options: {
    only: { type: 'string' },
    workers: { type: 'string', default: '3' },
    trace: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
})
const workers = Number(asked.workers)
if (!Number.isInteger(workers) || workers < 1 || workers > WORKERS_MAX) fail(`--workers takes 1 to ${WORKERS_MAX}`)

const began = performance.now()
const [compiled, postgres, rabbit] = await Promise.all([
  compile(SOURCE),
  startPostgres({ forgetful: true }),
  startRabbit(),
])
const results: PathResult[] = []
const tried = new Set<string>()
/** Paths that could not be run at all. */
let failed = 0
try {
  const { paths } = (await import(compiled.url)) as { readonly paths: Readonly<Record<string, DrillFile>> }
  const wanted = asked.only?.split('|')
  const queue = Object.entries(paths).filter(([name]) => wanted?.some((one) => name.includes(one)) ?? true)
  if (queue.length === 0) fail(`no such path; known: ${Object.keys(paths).join(', ')}`)
  const vhosts = await vhostsOf(Math.min(workers, queue.length) * RUNS_PER_PATH)
  await inPool(queue, vhosts.length / RUNS_PER_PATH, async ([name, file], worker) => {
    const servers = {
      databaseUrl: postgres.url,
      amqpUrls: vhosts.slice(worker * RUNS_PER_PATH, (worker + 1) * RUNS_PER_PATH),
    }
    const module = { ...compiled, source: SOURCE }
    try {
      const result = await runPath(name, file, module, servers, { traceOnly: asked.trace, tried })
      results.push(result)
      printPath(result)
    } catch (error) {
      failed += 1
      console.log(`FAIL ${name}: ${error instanceof Error ? error.stack : String(error)}`)
    }
  })
} finally {
  await Promise.all([postgres.stop(), rabbit.stop(), compiled.remove()])
}
const partial = asked.only !== undefined || asked.trace
const { line, ok, report } = summary(results, { partial })
console.log(`in ${Math.round((performance.now() - began) / 1_000)} s`)
if (asked.json) console.log(JSON.stringify(report))
console.log(line)
process.exitCode = ok && failed === 0 ? 0 : 1

function printPath({ path, moments, found, windows, passing, broken, tookMs }: PathResult): void {
  const bad = windows.filter(({ good, reached }) => !good || !reached)
  const state = broken === undefined && bad.length === 0 ? 'ok  ' : 'FAIL'
  const deaths = windows.reduce((sum, { ran }) => sum + ran.length, 0)
  const steps = moments.filter(({ side }) => side === 'after')
  console.log(
    `${state} ${path.padEnd(48)} ${String(steps.length).padStart(3)} steps ${String(found.length).padStart(3)} windows ` +
      `${String(deaths).padStart(3)} deaths  ${(tookMs / 1_000).toFixed(1)} s`,
  )
  if (asked.trace) {
    for (const { boundary, snapshot } of steps) {
      const changed = snapshot?.changed.map((table) => table.replace('effectively_once.', '')).join(', ') ?? ''
      console.log(`       ${boundaryText(boundary)} -> ${boundary.answer?.text ?? 'no answer'}  ${changed}`)
    }
    for (const { between } of found) console.log(`       window: ${between.replaceAll('effectively_once.', '')}`)
  }
  for (const { name } of passing) console.log(`     not in most runs, so not counted: ${name}`)
  if (broken !== undefined) {
    console.log(`     without any fault: ${broken.verdict}`)
    for (const step of storyOf(broken)) console.log(`     ${step}`)
    console.log(broken.output)
  }
  for (const { name, ran } of bad) {
    for (const { name: death, run, reached } of ran) {
      if (reached && isGood(run.verdict)) continue
      console.log(`     ${reached ? run.verdict : 'NOT REACHED'}: ${death} (window: ${name})`)
      for (const step of storyOf(run)) console.log(`     ${step}`)
    }
  }
}

/** Virtual hosts of one node, so that paths do not take each other's messages. */
async function vhostsOf(count: number): Promise<readonly string[]> {
  const names = Array.from({ length: count }, (_, index) => `drill-windows-${index + 1}`)
  await rabbit.addVhosts(names)
  return names.map((name) => rabbit.urlOf(name))
}

function fail(message: string): never {
  console.error(message)
  process.exit(2)
}
