/**
 * `npm run check`: all checks of the repository except its tests.
 *
 * Steps run two at a time, and the output of a step is shown only if it fails. `npm run check -- lint types` runs those
 * steps.
 */
import { spawn } from 'node:child_process'
import { performance } from 'node:perf_hooks'
import { writeSqlModules } from '../build/sql-modules.ts'

interface Step {
  readonly name: string
  readonly command: string
  /** Steps that must pass first. */
  readonly after?: readonly string[]
  /** It needs packages that `npm ci` leaves out, so outside CI it runs only if it is named. */
  readonly isOnDemand?: true
}

const RESTORE = 'node scripts/check/restore-examples.ts'

/** The longest steps come first, so that both cores have work until the end. */
const steps: readonly Step[] = [
  { name: 'build', command: 'npm run build --silent' },
  { name: 'install', command: 'node scripts/on-demand/main.ts', isOnDemand: true },
  { name: 'package', command: 'node scripts/check/package.ts', after: ['build', 'install'] },
  { name: 'modules', command: 'node scripts/check/module-systems.ts', after: ['build'] },
  // The examples get their types from dist/.
  { name: 'lint', command: 'oxlint --type-aware --deny-warnings', after: ['build', 'install'] },
  { name: 'types', command: 'tsc -p tsconfig.json' },
  { name: 'console', command: 'tsc -p console' },
  { name: 'site', command: 'tsc -p scripts/site', after: ['install'], isOnDemand: true },
  { name: 'peers', command: 'tsc -p bench/peers', after: ['install'], isOnDemand: true },
  { name: 'clients', command: 'tsc -p scripts/clients', after: ['install'], isOnDemand: true },
  { name: 'format', command: 'biome ci --diagnostic-level=error .' },
  {
    name: 'layers',
    command:
      'node scripts/check/folders.ts && depcruise src tools console scripts/soak --config .dependency-cruiser.mjs --output-type err',
  },
  { name: 'sql', command: 'node scripts/check/sql.ts' },
  { name: 'schema', command: 'node scripts/schema/revision.ts --check && node scripts/schema/main.ts --check' },
  { name: 'links', command: 'node scripts/check/links.ts' },
  { name: 'errors', command: 'node scripts/docs/check-errors.ts' },
  { name: 'options', command: 'node scripts/docs/check-options.ts' },
  { name: 'warnings', command: 'node scripts/docs/check-warnings.ts' },
  { name: 'cli', command: 'node scripts/docs/check-cli.ts' },
  { name: 'guarantees', command: 'node scripts/docs/check-guarantees.ts' },
  { name: 'dead code', command: 'knip --no-progress' },
  { name: 'exports', command: 'node scripts/check/exports.ts', after: ['build'] },
  { name: 'api', command: 'node scripts/check/api.ts --check', after: ['build'] },
  {
    name: 'examples',
    command: 'tsc -p examples && tsc -p examples/tsconfig.bundler.json && node scripts/docs/check-examples.ts',
    after: ['build'],
  },
  { name: 'plugins', command: 'tsc -p test/adapters/frameworks/plugins' },
  { name: 'existing', command: 'tsc -p examples/existing', after: ['build'] },
  {
    name: 'released',
    command: `${RESTORE} && tsc -p test/released && tsc -p test/released/tsconfig.blocks.json`,
    after: ['build'],
  },
  { name: 'libraries', command: 'tsc -p test/adapters/stores/postgres/libraries/types', after: ['build'] },
]
const AT_ONCE = 2

interface Ended {
  readonly step: Step
  readonly ok: boolean
  readonly output: string
  readonly seconds: number
}

function run(step: Step): Promise<Ended> {
  const start = performance.now()
  return new Promise((resolve) => {
    const env = { ...process.env, FORCE_COLOR: '0', PATH: `node_modules/.bin:${process.env['PATH'] ?? ''}` }
    const child = spawn(step.command, { shell: true, env, stdio: ['ignore', 'pipe', 'pipe'] })
    const chunks: Buffer[] = []
    child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk))
    child.stderr.on('data', (chunk: Buffer) => chunks.push(chunk))
    child.on('close', (code) => {
      const output = Buffer.concat(chunks).toString().trimEnd()
      resolve({ step, ok: code === 0, output, seconds: (performance.now() - start) / 1000 })
    })
  })
}

function tell({ step, ok, output, seconds }: Ended): void {
  const last = output.split('\n').at(-1) ?? ''
  console.log(`${ok ? 'ok  ' : 'FAIL'} ${step.name.padEnd(10)} ${seconds.toFixed(1).padStart(5)} s  ${ok ? last : ''}`)
  if (!ok) console.log(`     $ ${step.command}\n${output.replaceAll(/^/gm, '     ')}`)
}

const asked = process.argv.slice(2)
const unknown = asked.filter((name) => !steps.some((step) => step.name === name))
if (unknown.length > 0) {
  console.error(`no such step: ${unknown.join(', ')}; known: ${steps.map(({ name }) => name).join(', ')}`)
  process.exit(2)
}
writeSqlModules()
const start = performance.now()
const usual = steps.filter(({ isOnDemand }) => isOnDemand === undefined || process.env['CI'] === 'true')
const waiting = asked.length === 0 ? [...usual] : steps.filter(({ name }) => asked.includes(name))
if (asked.length === 0 && usual.length < steps.length) {
  const others = steps.filter((step) => !usual.includes(step)).map(({ name }) => name)
  console.log(`left to CI: npm run check -- ${others.join(' ')}`)
}
const ended = new Map<string, Ended>()
const running = new Map<string, Promise<void>>()
while (waiting.length > 0 || running.size > 0) {
  const ready = waiting.findIndex(({ after = [] }) =>
    after.every((name) => ended.has(name) || (!running.has(name) && !waiting.some((step) => step.name === name))),
  )
  if (ready >= 0 && running.size < AT_ONCE) {
    const [step] = waiting.splice(ready, 1)
    if (step === undefined) break
    if (step.after?.some((name) => ended.get(name)?.ok === false) === true) {
      const skipped = { step, ok: false, output: `not run: ${step.after.join(', ')} failed`, seconds: 0 }
      ended.set(step.name, skipped)
      tell(skipped)
      continue
    }
    running.set(
      step.name,
      run(step).then((result) => {
        running.delete(step.name)
        ended.set(step.name, result)
        tell(result)
      }),
    )
  } else {
    await Promise.race(running.values())
  }
}
const failed = [...ended.values()].filter(({ ok }) => !ok).map(({ step }) => step.name)
const took = `${((performance.now() - start) / 1000).toFixed(0)} s`
if (failed.length > 0) {
  console.error(`check failed after ${took}: ${failed.join(', ')}`)
  process.exitCode = 1
} else {
  console.log(`check passed in ${took}`)
}
