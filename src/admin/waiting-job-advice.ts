/**
 * Waiting job advice: why a job waits, and what an operator can do about one in `op.waitFor` or `op.sleep`.
 *
 * @module
 */

import type { JobRecord } from '../contracts/store/job/job-store.ts'
import type { Wait } from '../contracts/store/job/signal.ts'
import type { Store } from '../contracts/store/store.ts'
import { waitWords } from '../domain/job/step/suspend-for-wait.ts'
import type { Pause } from '../domain/standstill/pauses.ts'
import { obstaclesIn, type WhyWaiting, whyWaiting } from '../domain/standstill/why-waiting.ts'
import { age } from './age-text.ts'

/** The last two causes hold all work of a database. */
export type Why = WhyWaiting | { readonly cause: 'other-cluster' | 'server-check' }

const WAITS_FOR = {
  'other-cluster': 'adopt or reset-copy, because this database is a copy',
  'server-check': 'the check of a new server for lost commits',
  'older-run': 'an older run of its key, which is still running',
  limit: 'its turn under the limit of its kind',
  timed: 'the next call of once.work',
  worker: 'a worker with its kind and version. If one runs, its concurrency or that of the limit is used up',
}

/** By id, why each job would not run if it were due. */
export async function whyEachWaits(
  store: Store<unknown>,
  jobs: readonly (Pick<JobRecord, 'id' | 'kind' | 'version' | 'scope'> & Partial<Pick<JobRecord, 'behind'>>)[],
): Promise<Map<string, Why>> {
  const whys = new Map<string, Why>()
  if (jobs.length === 0) return whys
  const obstacles = await obstaclesIn(store)
  const ofAll = await whyAllWait(store)
  for (const job of jobs) {
    const older = job.behind ? await store.jobs.find(job.behind) : undefined
    const isBehind = typeof older?.leaseLeftMs === 'number'
    const why = whyWaiting(obstacles, { ...job, kind: job.kind ?? '', overdueMs: 0, isBehind })
    whys.set(job.id, why.cause === 'paused' ? why : (ofAll ?? why))
  }
  return whys
}

/** A role that may not read these states still gets the other reasons. */
async function whyAllWait(store: Store<unknown>): Promise<Why | undefined> {
  const [inspector, lostCommits] = [await store.inspector?.(), await store.lostCommits?.()]
  const states = await inspector?.standstills('transactions', { limit: 1, stillMs: 86_400_000 }).catch(() => [])
  if (states?.some(({ state }) => state === 'other-cluster') === true) return { cause: 'other-cluster' }
  return (await lostCommits?.checkMs().catch(() => undefined)) === undefined ? undefined : { cause: 'server-check' }
}

export function pauseText({ part, ageMs }: Pause): string {
  return `its ${part} has been paused for ${age(ageMs)}`
}

export function whyText(why: Why): string {
  switch (why.cause) {
    case 'paused':
      return pauseText(why.pause)
    case 'retry-after': {
      const { scope, call, endsInMs = 0 } = why
      return `a Retry-After (${call}) holds its ${scope === undefined ? 'kind' : 'scope'} for ${age(endsInMs)} more`
    }
    case 'rate':
      return `the rate of its scope allows one job every ${age(why.everyMs ?? 0)}, and the next in ${age(why.endsInMs ?? 0)}`
    case 'per-scope':
      return `its scope runs as many jobs as limit.perScope allows: ${why.running}`
    case 'other-cluster':
    case 'server-check':
    case 'older-run':
    case 'limit':
    case 'timed':
    case 'worker':
      return `waits for ${WAITS_FOR[why.cause]}`
  }
}

/** For the notice of an act, which must not promise that a worker continues. Empty if the kind is not paused. */
export async function pausedLine(store: Store<unknown>, job: JobRecord | undefined): Promise<string> {
  const why = typeof job?.kind === 'string' ? (await whyEachWaits(store, [job])).get(job.id) : undefined
  return why?.cause === 'paused' ? PAUSED : ''
}

export const PAUSED = 'Its kind is paused, so the job runs only after the pause has ended.'

/** Undefined after its deadline: the job is then due like any other. */
export function openWait(job: JobRecord | undefined): Wait | undefined {
  return job?.dueInMs === 0 ? undefined : job?.wait
}

/** @param reason - The job's, which names the jobs that an `op.waitUntil` waits for. */
export function waitText(wait: Wait, dueInMs: number | null, reason?: string | null): string {
  if (wait.looks === true)
    return `${/waits in ".*/.exec(reason ?? '')?.[0] ?? waitWords(wait)}, and looks again in ${age(dueInMs ?? 0)}`
  return `${waitWords(wait)} for ${wait.for === 'signal' ? 'up to ' : ''}${age(dueInMs ?? 0)}`
}

export function notShortened(wait: Wait, dueInMs: number | null): string {
  const next =
    wait.for === 'signal'
      ? 'Send it that signal, or cancel it'
      : `Let it ${wait.looks ? 'wait' : 'sleep'}, or cancel it`
  return `The job ${waitText(wait, dueInMs)}, and a redrive does not shorten that. ${next}.`
}
