/**
 * Waiting job advice: what an operator can do about a job in `op.waitFor` or `op.sleep`.
 *
 * @module
 */

import type { JobRecord } from '../contracts/store/job/job-store.ts'
import type { Wait } from '../contracts/store/job/signal.ts'
import { waitWords } from '../domain/job/step/suspend-for-wait.ts'
import { age } from './age-text.ts'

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
