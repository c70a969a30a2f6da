/**
 * The sentences about a pause and a resume.
 *
 * @module
 */

import type { Pausable } from '../../domain/standstill/pauses.ts'
import { age } from '../age-text.ts'
import { listed } from '../known-names.ts'
import type { WaitingJobs } from './waiting-jobs.ts'

const EFFECTS: Readonly<Record<Pausable['part'], string>> = {
  kind: 'Its jobs wait, and a running job starts no new call. Calls that are under way finish.',
  listener: 'Its events wait, and running handlers finish. To stop the jobs that it has started, pause their kind too.',
  consumer: 'From its next poll on, its messages wait at the broker. Running handlers finish.',
}

export function pauseLines({ part }: Pausable, forMs: number | undefined, jobs?: WaitingJobs): string[] {
  const end = forMs === undefined ? 'The pause lasts until a resume.' : `The pause ends by itself in ${age(forMs)}.`
  return [
    EFFECTS[part],
    end,
    ...jobLines(jobs, 'Later ticks change that time, so take the command from list just before the resume.'),
  ]
}

export function resumeLines(jobs?: WaitingJobs): string[] {
  const continues = 'Its work continues at the next poll of each process.'
  return [continues, ...jobLines(jobs, 'They are starting now, so pause the kind again first.')]
}

function jobLines(jobs: WaitingJobs | undefined, remark: string): string[] {
  if (jobs === undefined) return []
  const [task, ...commands] = jobs.onlyNewest ?? []
  return [`Jobs that wait to run: ${jobs.count}.`, ...(task === undefined ? [] : [`${task}:`, ...commands, remark])]
}

export function unknownLines({ part, name }: Pausable, known: readonly string[]): string[] {
  return [
    `No ${part} "${name}" is known, so perhaps nothing has stopped. Known: ${listed(known)}.`,
    'The pause is stored all the same, because a process reports its names only after a minute. If the name is wrong, resume it.',
  ]
}

export function notPausedLine({ part, name }: Pausable, pauses: readonly Pausable[]): string {
  return `The ${part} "${name}" is not paused. Paused: ${listed(pauses.map((one) => `${one.part} ${one.name}`))}.`
}
