/**
 * Rules for the rate of one scope. The function `job_next_turns` has the same ones for PostgreSQL.
 *
 * A scope stores its last turn and not its next one, so a new rate holds at once, whether it is faster or slower. Only the first claim
 * of a job takes a turn. Otherwise a retry, a call in doubt or a compensation would wait a day under a slow rate.
 *
 * @module
 */

import { TURN_TAKEN_MS } from '../../contracts/store/job/limits.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { CATCH_UP_MS } from './limits.ts'

/** Longer than the time between two turns of the slowest rate. */
export const TURNS_KEEP_MS: number = 2 * DAY_MS

export interface ScopeRate {
  /** Undefined without a rate. */
  readonly everyMs?: number | undefined
  /** The last turn, by the store's clock. */
  readonly turnAtMs?: number | undefined
}

interface RatedJob {
  readonly scope: string
  readonly version: number
  /** Above 0 if the job has begun, also by `kind.run` or before its scope had a rate. */
  readonly fence: number | bigint
}

/** A cancelled job has its version negated, and only compensates. */
export function needsTurn({ version, fence }: Omit<RatedJob, 'scope'>): boolean {
  return version > 0 && Number(fence) === 0
}

/** Negative if the turn has come. */
export function turnInMs({ everyMs, turnAtMs }: ScopeRate, nowMs: number): number {
  return everyMs === undefined || turnAtMs === undefined ? Number.NEGATIVE_INFINITY : turnAtMs + everyMs - nowMs
}

/** Leaves out the jobs for which their scope has no turn now. */
export function withinRates<Job extends RatedJob>(
  due: readonly Job[],
  rateOf: (scope: string) => ScopeRate,
  nowMs: number,
): Job[] {
  const left = new Map<string, number>()
  return due.filter((job) => {
    const rate = rateOf(job.scope)
    if (rate.everyMs === undefined || !needsTurn(job)) return true
    const turns = left.get(job.scope) ?? Math.floor(Math.min(-turnInMs(rate, nowMs), CATCH_UP_MS) / rate.everyMs) + 1
    left.set(job.scope, turns - 1)
    return turns > 0
  })
}

/** `turnAtMs` after so many further turns. */
export function lastTurnAfter(rate: ScopeRate, turns: number, nowMs: number): number {
  if (turns === 0) return rate.turnAtMs ?? 0
  return nowMs + Math.max(turnInMs(rate, nowMs), -CATCH_UP_MS) + (turns - 1) * (rate.everyMs ?? 0)
}

/** The members of `HeldJobs` for a scope at its rate. Undefined for any other. */
export function rateHold(
  rate: ScopeRate,
  nowMs: number,
): { cause: 'rate'; everyMs: number; endsInMs: number } | undefined {
  const inMs = turnInMs(rate, nowMs)
  if (inMs <= -TURN_TAKEN_MS) return undefined
  return { cause: 'rate', everyMs: Number(rate.everyMs), endsInMs: Math.max(0, Math.ceil(inMs)) }
}
