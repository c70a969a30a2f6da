/**
 * `npm run mutants`: breaks our protocol in one place at a time (scripts/mutants), and checks that the test named for
 * it fails. The same tests must pass on the unchanged code, and the text to replace must occur exactly once.
 *
 * `--only IDS` these mutants, separated by commas (a text that is not an id selects all ids that contain it) ·
 * `--workers N` at once, 1 or 2, default 2. The last
 * line is `mutants: 41/41 killed`; the exit code is 1 if one survives, is stale, times out without being listed
 * in ./hanging.ts, or if its test fails by itself.
 */
import { parseArgs } from 'node:util'
import { startPostgres } from '../../tools/services/postgres.ts'
import { mutants as all } from './all.ts'
import { isAccepted, type Judged, judgeAll, type Outcome, summary, type Worker } from './judge.ts'
import type { Mutant } from './mutant.ts'
import { runTests } from './run-tests.ts'
import { Tree } from './tree.ts'

/** Only a test that hangs meets it. A broken one may fail by its own time-out, and a busy machine takes many times longer. */
const RUN_MS_MAX = 180_000

const { values: asked } = parseArgs({
  options: { only: { type: 'string' }, workers: { type: 'string', default: '2' } },
})
const wanted = (asked.only ?? '').split(',')
const known = new Set(all.map(({ id }) => id))
const chosen = all.filter(({ id }) => wanted.some((one) => (known.has(one) ? id === one : id.includes(one))))
if (chosen.length === 0 || known.size !== all.length) {
  console.error(`no such mutant, or two of one id; known: ${all.map(({ id }) => id).join(', ')}`)
  process.exit(2)
}
const workers = asked.workers === '1' ? 1 : 2

const began = performance.now()
const postgres = await startPostgres({ forgetful: true })
const trees = Array.from({ length: workers }, () => new Tree(process.cwd()))
const outcomes: Outcome[] = []
try {
  await judgeAll(chosen, trees.map(workerIn), report)
} finally {
  for (const tree of trees) tree.remove()
  await postgres.stop()
}
console.log(`in ${Math.round((performance.now() - began) / 1000)} s`)
const { line, ok } = summary(outcomes)
console.log(line)
process.exitCode = ok ? 0 : 1

function workerIn(tree: Tree): Worker {
  const bounds = { postgresUrl: postgres.url, boundMs: RUN_MS_MAX }
  return {
    unbroken: (file, names) => runTests(tree.root, file, names, { ...bounds, bail: false }),
    async broken(mutant, bail) {
      const file = tree.apply(mutant)
      try {
        return await runTests(tree.root, mutant.test.file, [mutant.test.name], { ...bounds, bail })
      } finally {
        tree.restore(file)
      }
    },
  }
}

function report(mutant: Mutant, { outcome, why }: Judged): void {
  outcomes.push(outcome)
  const problems = isAccepted(outcome) ? [] : [`${mutant.file}: ${why}; ${mutant.test.file} "${mutant.test.name}"`]
  const place = `${String(outcomes.length).padStart(3)}/${chosen.length}`
  console.log(`${(problems.length === 0 ? outcome : outcome.toUpperCase()).padEnd(9)} ${place} ${mutant.id}`)
  for (const problem of problems) console.log(`          ${problem}`)
}
