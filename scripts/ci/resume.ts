/** Resume: whether an earlier result still counts. */
import type { Entry } from './record.ts'

/** The smallest thing that runs again: a test file, a mutant, or a whole command. */
export interface Unit {
  readonly name: string
  /** Whether a change of this file makes the unit run again. */
  dependsOn(path: string): boolean
}

export interface Present {
  /** When the check began. */
  readonly at: number
  /** Whether a pass counts only if no file at all has changed. */
  readonly isStrict: boolean
  /** The files that have changed since that source. Undefined if they are unknown. */
  changedSince(source: string): readonly string[] | undefined
}

export interface Standing {
  readonly counts: boolean
  /** For the output. Units with the same reason share a line. */
  readonly why: string
}

/** A pass outlives changes in other areas for the sake of mends. Without a bound it would count at the next release too. */
const MEND_HOURS = 24

/** These decide what every test runs on. */
const OF_ALL = new Set(['package-lock.json'])

export const SAME_SOURCE = 'passed on the same source'

/** @param entry - The unit's latest one. */
export function standingOf(unit: Unit, entry: Entry | undefined, present: Present): Standing {
  if (entry === undefined) return open('no earlier result')
  if (entry.problems.length > 0) return open('did not pass last time')
  const changed = present.changedSince(entry.source)
  if (changed === undefined) return open('git no longer has the source that passed')
  if (changed.length === 0) return { counts: true, why: SAME_SOURCE }
  const cause = changed.find((path) => present.isStrict || OF_ALL.has(path) || unit.dependsOn(path))
  if (cause !== undefined) return open(`${cause} has changed`)
  if (present.at - entry.endedAt > MEND_HOURS * 3_600_000) {
    return open(`passed on another source more than ${MEND_HOURS} hours ago`)
  }
  const others = changed.length > 1 ? ` and ${changed.length - 1} more` : ''
  return { counts: true, why: `passed before a change elsewhere (${changed[0]}${others})` }
}

const open = (why: string): Standing => ({ counts: false, why })
