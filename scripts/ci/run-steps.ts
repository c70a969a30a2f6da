/**
 * Runs the units that have no valid pass. The verdict is then read from the record alone, so a pass counts the same
 * whether it is old or new, and a unit without a result fails.
 */
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { bounded } from './bounded.ts'
import { append, type Entry, entriesOf, envOf, note, type Recording } from './record.ts'
import { type Present, SAME_SOURCE, type Standing, standingOf, type Unit } from './resume.ts'
import { changedFiles, currentSource } from './source.ts'

export interface Step {
  /** Its results are kept under this name. */
  readonly name: string
  /** The command notes the result of each (./record.ts). Unless `isWhole`: then its exit code is the result of the only one. */
  readonly units: readonly Unit[]
  readonly isWhole?: true
  command(units: readonly string[]): readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

export interface Check {
  readonly root: string
  /** The path of the record. */
  readonly record: string
  /** Commands whose results lie outside the source, such as the build. They run each time, unless no step has to. */
  readonly preparation: readonly (readonly string[])[]
  readonly steps: readonly Step[]
  readonly isStrict: boolean
  readonly signal: AbortSignal
  readonly print: (line: string) => void
}

/** Only a command that hangs meets these. */
const SECONDS_MAX = { whole: 3_600, ofUnits: 14_400 }
const STDOUT = 1
const LOG_LINES = 200

/** Prints what would run, and why. */
export function explain(check: Check): void {
  const present = presentOf(check, currentSource(check.root), Date.now())
  for (const step of check.steps) announce(check, step, present)
}

/** Whether every unit has a valid pass at the end. The last line is `N passed, N failed`. */
export async function runSteps(check: Check): Promise<boolean> {
  const beganAt = Date.now()
  const source = currentSource(check.root)
  const present = presentOf(check, source, beganAt)
  const hasWork = check.steps.some((step) => statesOf(check, step, present).some(({ counts }) => !counts))
  if (!hasWork || (await prepare(check))) {
    for (const step of check.steps) {
      if (check.signal.aborted) break
      const open = announce(check, step, present)
      if (open.length > 0) await run(check, step, open, source)
    }
  }
  const atEnd = presentOf(check, currentSource(check.root), beganAt)
  for (const step of check.steps) withdrawEdited(check, step, atEnd)
  return conclude(check, atEnd)
}

async function prepare({ preparation, root, signal, print }: Check): Promise<boolean> {
  for (const command of preparation) {
    print(`\n== ${command.join(' ')}`)
    const beganAt = Date.now()
    const isOk = await bounded(command, { cwd: root, secondsMax: SECONDS_MAX.whole, env: {}, output: STDOUT, signal })
    print(`${isOk ? 'took' : 'failed after'} ${seconds(Date.now() - beganAt)}`)
    if (!isOk || signal.aborted) return false
  }
  return true
}

/** Returns the names of the units that have to run. */
function announce(check: Check, step: Step, present: Present): readonly string[] {
  const states = statesOf(check, step, present)
  const reasons = states.map(({ counts, why }) => `${counts ? 'not run again' : 'to run'}: ${why}`)
  check.print(`\n== ${step.name}`)
  for (const reason of new Set(reasons)) {
    const share = `${reasons.filter((one) => one === reason).length} of ${states.length} `
    check.print(step.isWhole ? reason : share + reason)
  }
  return states.filter(({ counts }) => !counts).map(({ name }) => name)
}

async function run(check: Check, step: Step, units: readonly string[], source: string): Promise<void> {
  const { root, record, signal, print } = check
  const recording: Recording = { path: record, run: { step: step.name, source, beganAt: Date.now() } }
  const noteAll = (...problems: readonly string[]): void =>
    note(
      units.map((unit) => ({ unit, passed: problems.length === 0 ? 1 : 0, problems })),
      recording,
    )
  const execute = (secondsMax: number, output: number): Promise<boolean> =>
    bounded(step.command(units), { cwd: root, secondsMax, env: { ...step.env, ...envOf(recording) }, output, signal })
  // An earlier pass must not stand in for a run that crashes.
  noteAll('did not run to its end')
  if (step.isWhole) {
    const log = `.tmp/${step.name.replaceAll(/\W+/g, '-')}.log`
    mkdirSync(join(root, '.tmp'), { recursive: true })
    const output = openSync(join(root, log), 'w')
    const isOk = await execute(SECONDS_MAX.whole, output)
    closeSync(output)
    const lines = readFileSync(join(root, log), 'utf8').trimEnd().split('\n')
    print(lines.slice(isOk ? -1 : -LOG_LINES).join('\n'))
    noteAll(...(isOk && !signal.aborted ? [] : [`see ${log}`]))
  } else if (!(await execute(SECONDS_MAX.ofUnits, STDOUT)) && !signal.aborted) {
    const latest = latestOf(entriesOf(record, step.name))
    const isExplained = units.some((unit) => latest.get(unit)?.problems.length !== 0)
    if (!isExplained) noteAll('the command failed, although all that it ran passed')
  }
  print(`took ${seconds(Date.now() - recording.run.beganAt)}`)
}

/** If a file was edited during the check, a pass may belong to either text. It must not count again after the edit is undone. */
function withdrawEdited(check: Check, step: Step, atEnd: Present): void {
  for (const { entry, counts, why } of statesOf(check, step, atEnd)) {
    if (counts || entry === undefined || entry.beganAt < atEnd.at || entry.problems.length > 0) continue
    append(check.record, [{ ...entry, passed: 0, problems: [`${why} during the check`] }])
  }
}

function conclude(check: Check, present: Present): boolean {
  const steps = check.steps.map((step) => {
    const states = statesOf(check, step, present)
    return { step, states, ms: msOf(entriesOf(check.record, step.name), states) }
  })
  check.print('\n== The steps, with the time of all runs that their results come from')
  for (const { step, states, ms } of steps) {
    const valid = states.filter(({ counts, entry }) => counts && entry?.passed !== 0)
    const now = valid.filter(({ entry }) => (entry?.beganAt ?? 0) >= present.at).length
    const elsewhere = valid.filter(({ entry, why }) => (entry?.beganAt ?? 0) < present.at && why !== SAME_SOURCE).length
    const earlier = `${valid.length - now} earlier${elsewhere > 0 ? ` (${elsewhere} before a change elsewhere)` : ''}`
    check.print(`${row(ms, step.name)}: ${now} passed now, ${earlier}, ${states.length - valid.length} not`)
  }
  check.print(row(sum(steps.map(({ ms }) => ms)), 'in all'))
  const all = steps.flatMap(({ step, states }) => states.map((state) => ({ ...state, step: step.name })))
  const failed = all.filter(({ counts }) => !counts)
  for (const { step, name, entry, why } of failed) {
    const problems = entry !== undefined && entry.problems.length > 0 ? entry.problems : [why]
    check.print(`failed: ${name === step ? step : `${step}: ${name}`}: ${problems.join('\n  ')}`)
  }
  const passed = sum(all.map(({ counts, entry }) => (counts ? (entry?.passed ?? 0) : 0)))
  check.print(`${passed} passed, ${failed.length} failed`)
  return failed.length === 0
}

interface State extends Standing {
  readonly name: string
  readonly entry: Entry | undefined
}

function statesOf({ record }: Check, step: Step, present: Present): readonly State[] {
  const latest = latestOf(entriesOf(record, step.name))
  return step.units.map((unit) => {
    const entry = latest.get(unit.name)
    return { name: unit.name, entry, ...standingOf(unit, entry, present) }
  })
}

/** A run lasts until its last entry, so a run that was cut off has a time too. */
function msOf(entries: readonly Entry[], states: readonly State[]): number {
  const runs = new Set(states.map(({ entry }) => entry?.beganAt))
  const inOrder = entries.toSorted((one, other) => one.endedAt - other.endedAt)
  const ends = new Map(inOrder.map(({ beganAt, endedAt }) => [beganAt, endedAt]))
  return sum([...ends].map(([beganAt, endedAt]) => (runs.has(beganAt) ? endedAt - beganAt : 0)))
}

function presentOf({ root, isStrict }: Check, source: string, at: number): Present {
  const known = new Map<string, readonly string[] | undefined>()
  return {
    at,
    isStrict,
    changedSince(earlier) {
      if (!known.has(earlier)) known.set(earlier, changedFiles(root, earlier, source))
      return known.get(earlier)
    },
  }
}

const latestOf = (entries: readonly Entry[]): ReadonlyMap<string, Entry> =>
  new Map(entries.map((entry) => [entry.unit, entry]))
const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)
const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`
const row = (ms: number, name: string): string => `${seconds(ms).padStart(8)}  ${name}`
