/**
 * `npm run check:release -- [STEP]...`: the slow checks that .ci/run leaves out, all steps of ./steps.ts or the named ones.
 *
 * `--from STEP` leaves out the steps before that one · `--no-mutants` · `--all` every version, window and seeded case, and
 * longer soaks · `--dry-run` only lists the steps. The last line is `N passed, N failed`.
 */
import { parseArgs } from 'node:util'
import { runSteps } from './run-steps.ts'
import { PREPARATION, stepsOf } from './steps.ts'

const FLAG = { type: 'boolean', default: false } as const
const { values: flags, positionals } = parseArgs({
  options: { all: FLAG, 'no-mutants': FLAG, 'dry-run': FLAG, from: { type: 'string' } },
  allowPositionals: true,
})
const known = stepsOf(flags.all)
const names = known.map(({ name }) => name)
const unknown = positionals.concat(flags.from ?? []).filter((name) => !names.includes(name))
if (unknown.length > 0) refuse(`no such step: ${unknown.join(', ')}; known: ${names.join(', ')}`)

const steps = known
  .slice(flags.from === undefined ? 0 : names.indexOf(flags.from))
  .filter(({ name }) => positionals.length === 0 || positionals.includes(name))
  .filter(({ name }) => !(flags['no-mutants'] && name === 'mutants'))
if (steps.length === 0) refuse('these arguments leave no step')
const leftOut = known.filter((step) => !steps.includes(step)).map(({ name }) => name)

if (flags['dry-run']) {
  for (const { name, command } of steps) console.log(`== ${name}: ${command.join(' ')}`)
  printLeftOut()
} else {
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupted.abort())
  const check = { root: process.cwd(), preparation: PREPARATION, steps, signal: interrupted.signal, print: console.log }
  const { lines, ok, open } = await runSteps(check)
  console.log()
  printLeftOut()
  if (!ok) console.log(`to resume: npm run check:release -- ${flags.all ? '--all ' : ''}${open.join(' ')}`)
  console.log(lines.join('\n'))
  process.exitCode = ok ? 0 : 1
}

function printLeftOut(): void {
  if (leftOut.length > 0) console.log(`left out: ${leftOut.join(', ')}`)
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}
