/**
 * The table of `list` for problems that no unfinished row shows.
 *
 * @module
 */

import { FINDING_STEPS, lossStep } from '../../../src/admin/inspection/advice.ts'
import { type WaitingJobs, waitingJobs } from '../../../src/admin/pause/waiting-jobs.ts'
import type { HeldJobs } from '../../../src/contracts/store/job/limits.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import type { Finding } from '../../../src/domain/standstill/finding.ts'
import type { StateAdvice } from '../../../src/domain/standstill/standstills.ts'
import { age, command, type NextStep, type Table } from '../table.ts'
import { stepsOf } from './groups.ts'

export type PausedJobs = ReadonlyMap<string, WaitingJobs | undefined>

export function findingTable(
  all: readonly Finding[],
  limit: number | undefined,
  advice: readonly StateAdvice[] = [],
): Table {
  const findings = all.filter(({ pause, loss }) => (pause ?? loss) === undefined)
  const ageOf = (ms: number | undefined) => (ms === undefined ? undefined : age(ms))
  const countOf = (state: string) => findings.filter((finding) => finding.state === state).length
  const states = Object.keys(FINDING_STEPS)
  const more: NextStep[] = states.some((state) => countOf(state) === limit)
    ? [['Rows may be left out. To see more', command('list --limit 1000')]]
    : []
  return {
    title: `Purge, schedules, handlers and queues: ${findings.length}`,
    columns: ['STATE', 'NAME', 'COUNT', 'OLDEST', 'SCOPE', 'TICKS', 'PROCESS', 'REPORTED'],
    rows: findings.map(({ state, name, count, oldestMs, scope, ticks, process, reportedMs }) => [
      state,
      name,
      ticks?.isCut ? `${count}+` : count,
      ageOf(oldestMs),
      scope,
      ticks && `${ticks.first} to ${ticks.last}${ticks.isQueued ? ', queued' : ''}`,
      process,
      reportedMs === undefined ? undefined : `${age(reportedMs)} ago`,
    ]),
    next: [...more, ...states.flatMap((state) => stepsOf(advice, findings, state))],
  }
}

export function lossTable(findings: readonly Finding[]): Table {
  const losses = findings.flatMap(({ loss }) => loss ?? [])
  return {
    title: `Lost commits: ${losses.length}`,
    columns: ['STATE', 'FROM', 'TO', 'LOSS'],
    rows: losses.map(({ from, to, possible }) => [
      'commits-lost',
      from ?? 'the time of the backup',
      to,
      possible ? 'possible' : 'certain',
    ]),
    next: losses.map(({ from, to, possible }) => lossStep(from ?? undefined, to, possible)),
  }
}

/** The jobs of each paused kind, as far as the role may read them. */
export async function pausedJobs(once: object, findings: readonly Finding[] = []): Promise<PausedJobs> {
  const jobs = new Map<string, WaitingJobs | undefined>()
  for (const { pause } of findings) {
    if (pause?.part === 'kind')
      jobs.set(pause.name, await waitingJobs(engineOf('list', once).store, pause.name).catch(() => undefined))
  }
  return jobs
}

export function pauseTable(findings: readonly Finding[], limit: number | undefined, jobs?: PausedJobs): Table {
  const pauses = findings.flatMap(({ pause }) => pause ?? [])
  return {
    title: `Pauses: ${pauses.length === limit ? 'the first ' : ''}${pauses.length}`,
    columns: ['STATE', 'PART', 'NAME', 'AGE', 'ENDS', 'ACTOR', 'REASON'],
    rows: pauses.map(({ part, name, ageMs, endsInMs, actor, reason }) => {
      const end = endsInMs === null ? 'at resume' : `in ${age(endsInMs)}`
      return ['paused', part, name, age(ageMs), end, actor, reason ?? undefined]
    }),
    next: [...[...(jobs ?? [])].flatMap(([kind, waiting]) => stepsFor(kind, waiting)), FINDING_STEPS.paused],
  }
}

export function heldTable(held: readonly HeldJobs[]): Table {
  return {
    title: `Jobs that wait for a limit, and need no person: ${held.length}`,
    columns: ['CAUSE', 'KIND', 'SCOPE', 'ENDS', 'JOB'],
    rows: held.map((one) => {
      const end = one.endsInMs === undefined ? 'with a running job' : `in ${age(one.endsInMs)}`
      const causes = {
        'per-scope': `perScope (${one.running} running)`,
        rate: `rate (one job every ${age(one.everyMs ?? 0)})`,
        'retry-after': `Retry-After (${one.call})`,
      }
      return [causes[one.cause], one.kind, one.scope ?? 'all', end, one.id]
    }),
  }
}

function stepsFor(kind: string, jobs: WaitingJobs | undefined): NextStep[] {
  if (jobs === undefined) return []
  return [[`Jobs of ${kind} that wait to run: ${jobs.count}`], ...(jobs.onlyNewest ? [jobs.onlyNewest] : [])]
}
