/**
 * `npm run check:release -- [AREA]...`: the slow checks that .ci/run leaves out, for all areas (./areas.ts) or the named
 * ones. It resumes by the rule of ./resume.ts.
 *
 * `--all` every mutant, version, window and seeded case, and only passes on the same source count · `--no-mutants` ·
 * `--dry-run` only prints what would run, and why. The last line is `N passed, N failed`.
 */
import { execFileSync } from 'node:child_process'
import { relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { mutants } from '../mutants/all.ts'
import { ALL_RAN_AT, changedMutants, located } from '../mutants/changed.ts'
import type { Mutant } from '../mutants/mutant.ts'
import { AREAS } from './areas.ts'
import { type Check, explain, runSteps } from './run-steps.ts'
import { stepsOf } from './select.ts'
import { git } from './source.ts'

const FLAG = { type: 'boolean', default: false } as const
const { values: flags, positionals } = parseArgs({
  options: { all: FLAG, 'no-mutants': FLAG, 'dry-run': FLAG },
  allowPositionals: true,
})
const unknown = positionals.filter((area) => !AREAS.includes(area))
if (unknown.length > 0) {
  console.error(`no such area: ${unknown.join(', ')}; known: ${AREAS.join(', ')}`)
  process.exit(2)
}
const areas = positionals.length > 0 ? positionals : AREAS
const root = process.cwd()

const interrupted = new AbortController()
const check: Check = {
  root,
  // In git's folder, because .ci/run empties .tmp and node_modules, and CI follows each mend.
  record: resolve(git(root, ['rev-parse', '--git-path', `check-release/node-${process.version}.jsonl`])),
  preparation: [
    ['npm', 'run', '--silent', 'build'],
    ['npm', 'run', '--silent', 'test:servers', ...(areas.includes('kafka') ? ['--', '--all'] : [])],
  ],
  steps: stepsOf({ areas, isAll: flags.all, releaseTests: releaseTests(), mutants: await dueMutants() }),
  isStrict: flags.all,
  signal: interrupted.signal,
  print: console.log,
}
if (flags['dry-run']) explain(check)
else {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupted.abort())
  process.exitCode = (await runSteps(check)) ? 0 : 1
}

/** Asked of Vitest, so that vitest.config.ts alone says which files they are. */
function releaseTests(): readonly string[] {
  const args = ['node_modules/vitest/vitest.mjs', 'list', '--project=release', '--filesOnly', '--json']
  const listed = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) as readonly { file: string }[]
  if (listed.length === 0) throw new Error('Vitest lists no release test')
  return listed.map(({ file }) => relative(root, file)).toSorted()
}

async function dueMutants(): Promise<readonly Mutant[]> {
  if (flags['no-mutants']) {
    console.log('The mutants are left out.')
    return []
  }
  if (flags.all) return located(root, mutants)
  const changed = await changedMutants(root, mutants, ALL_RAN_AT)
  const since = `${ALL_RAN_AT.slice(0, 8)}, where all mutants last ran`
  console.log(
    changed === undefined
      ? `This clone lacks ${since}, so all are due.`
      : `${mutants.length - changed.length} of ${mutants.length} mutants are left out: unchanged since ${since}.`,
  )
  return changed ?? located(root, mutants)
}
