/**
 * Record: the results of `npm run check:release`, one line of JSON each. The process that learns a result appends it at
 * once, so a machine that is stopped loses only the work that was under way.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/** The result of one test file, mutant or command. */
export interface Result {
  readonly unit: string
  /** How many checks it adds to the last line. A mutant that is known to hang adds none, and has no problem either. */
  readonly passed: number
  /** Any of these fails the check. */
  readonly problems: readonly string[]
}

/** One run of one step. */
export interface Run {
  readonly step: string
  /** See ./source.ts. */
  readonly source: string
  readonly beganAt: number
}

export interface Entry extends Result, Run {
  readonly endedAt: number
}

export interface Recording {
  readonly path: string
  readonly run: Run
}

const VARIABLE = 'EO_RELEASE_RECORDING'

/** The environment in which a command can call {@link note} without a recording. */
export const envOf = (recording: Recording): NodeJS.ProcessEnv => ({ [VARIABLE]: JSON.stringify(recording) })

/** Does nothing in a process that the release check has not started. */
export function note(results: readonly Result[], recording: Recording | undefined = inherited()): void {
  if (recording === undefined) return
  const entries = results.map((result): Entry => ({ ...recording.run, ...result, endedAt: Date.now() }))
  append(recording.path, entries)
}

export function append(path: string, entries: readonly Entry[]): void {
  mkdirSync(dirname(path), { recursive: true })
  // The line break comes first, because the last line may have been cut off.
  appendFileSync(path, entries.map((entry) => `\n${JSON.stringify(entry)}`).join(''))
}

/** The entries of one step, the oldest first. */
export function entriesOf(path: string, step: string): readonly Entry[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []
  return lines.flatMap(parsed).filter((entry) => entry.step === step)
}

function parsed(line: string): readonly Entry[] {
  try {
    return [JSON.parse(line) as Entry]
  } catch {
    return []
  }
}

function inherited(): Recording | undefined {
  const text = process.env[VARIABLE]
  return text === undefined ? undefined : (JSON.parse(text) as Recording)
}
