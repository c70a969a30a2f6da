/** Runs steps one after the other. A step that fails does not stop the later ones. */
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { bounded } from './bounded.ts'
import type { Step } from './steps.ts'
import { readReport, type Verdict, verdict } from './verdict.ts'

export interface Check {
  readonly root: string
  /** If one of these fails, no step runs. */
  readonly preparation: readonly Step[]
  readonly steps: readonly Step[]
  readonly signal: AbortSignal
  readonly print: (line: string) => void
}

export interface Result extends Verdict {
  /** The names of the steps that failed or did not run. */
  readonly open: readonly string[]
}

interface Ran {
  readonly step: Step
  readonly isOk: boolean
  readonly report?: unknown
}

/** Only a command that hangs meets it. */
const SECONDS_MAX = 14_400
const STDOUT = 1
const LOG_LINES = 200

export async function runSteps(check: Check): Promise<Result> {
  const isPrepared = await prepare(check)
  const all: Ran[] = []
  for (const step of check.steps) {
    if (isPrepared && !check.signal.aborted) all.push(await run(check, step))
    else {
      check.print(`not run: ${step.name}`)
      all.push({ step, isOk: false })
    }
  }
  return { ...verdictOf(all), open: all.filter((ran) => !verdictOf([ran]).ok).map(({ step }) => step.name) }
}

async function prepare(check: Check): Promise<boolean> {
  for (const step of check.preparation) if (!(await run(check, step)).isOk) return false
  return true
}

async function run(check: Check, step: Step): Promise<Ran> {
  check.print(`\n== ${step.name}: ${step.command.join(' ')}`)
  mkdirSync(join(check.root, '.tmp'), { recursive: true })
  const beganAt = performance.now()
  const ran = await (step.hasReport ? runTests(check, step) : runLogged(check, step))
  const seconds = Math.round((performance.now() - beganAt) / 1_000)
  check.print(`${step.name} ${verdictOf([ran]).ok ? 'passed' : 'failed'} after ${seconds} s`)
  return ran
}

async function runTests(check: Check, step: Step): Promise<Ran> {
  const path = join(check.root, `.tmp/release-${step.name}.json`)
  // The report of an earlier run must not stand in for a run that writes none.
  rmSync(path, { force: true })
  const isOk = await execute(check, { ...step, env: { ...step.env, EO_TEST_REPORT: path } }, STDOUT)
  return { step, isOk, report: readReport(path) }
}

async function runLogged(check: Check, step: Step): Promise<Ran> {
  const path = join(check.root, `.tmp/release-${step.name}.log`)
  const output = openSync(path, 'w')
  const isOk = await execute(check, step, output).finally(() => closeSync(output))
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  check.print(lines.slice(isOk ? -1 : -LOG_LINES).join('\n'))
  return { step, isOk }
}

/** An interrupted command has proved nothing, even if it exits with code 0. */
async function execute({ root, signal }: Check, { command, env = {} }: Step, output: number): Promise<boolean> {
  return (await bounded(command, { cwd: root, secondsMax: SECONDS_MAX, env, output, signal })) && !signal.aborted
}

function verdictOf(all: readonly Ran[]): Verdict {
  const reports = all.filter(({ step }) => step.hasReport).map(({ step, report }) => [step.name, report] as const)
  const failed = all.filter(({ isOk }) => !isOk).map(({ step }) => step.name)
  const passedSteps = all.filter(({ step, isOk }) => isOk && !step.hasReport).length
  return verdict(Object.fromEntries(reports), failed, passedSteps)
}
