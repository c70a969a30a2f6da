/**
 * Rules for the limit of a kind (../../contracts/store/job/limits.ts): how many jobs a claim may take, and when the next one may.
 *
 * @module
 */

import { type ClaimLimit, FINISHING, TURN_TAKEN_MS } from '../../contracts/store/job/limits.ts'

/** Claims make up for this much lateness, because no timer is exact. Older turns are lost, so a rest earns no burst. */
export const CATCH_UP_MS = 40

/** The shortest wait for a turn, so that a high rate takes several jobs in each claim. */
export const TURN_MIN_MS = 10

/** While a full kind has had a claim within `TURN_TAKEN_MS`, a place is expected after this time. */
export const PLACE_MS = 500

/** A turn is left to a rival for this long (./shares.ts). Its worker wakes for the turn, so it needs only a round trip. */
const RIVAL_MS = 50

export interface Allowance {
  /** How many jobs may be claimed now. */
  readonly room: number
  /** When the next may be; null while long jobs take all places. */
  readonly opensInMs: number | null
}

/** The function `job_allowance` is the same rule for PostgreSQL. @param nextInMs - Negative if the next turn has come. */
export function allowance({ everyMs, concurrency }: ClaimLimit, nextInMs: number, running: number): Allowance {
  if (nextInMs > 0) return { room: 0, opensInMs: Math.max(nextInMs, TURN_MIN_MS) }
  const turns = everyMs === 0 ? Number.POSITIVE_INFINITY : Math.floor(Math.min(-nextInMs, CATCH_UP_MS) / everyMs) + 1
  const room = concurrency === undefined ? turns : Math.min(turns, concurrency - running)
  return room > 0 ? { room, opensInMs: 0 } : { room: 0, opensInMs: -nextInMs < TURN_TAKEN_MS ? PLACE_MS : null }
}

/** The allowance of a claim that leaves a rival the first chance at each turn, and one place. */
export function allowanceAfterRival(limit: ClaimLimit, nextInMs: number, running: number): Allowance {
  return allowance(limit, nextInMs + RIVAL_MS, running + 1)
}

/** `nextInMs` for a claim whose rate is faster than the one that has set the turn. A deploy would otherwise wait for a slow turn. */
export function afterFasterRate({ everyMs }: ClaimLimit, nextInMs: number, formerMs = 0, heldMs = 0): number {
  return formerMs > everyMs && nextInMs > TURN_TAKEN_MS ? Math.max(nextInMs - formerMs + everyMs, heldMs) : nextInMs
}

/** `nextInMs` after so many claims. */
export function nextTurnInMs({ everyMs }: ClaimLimit, nextInMs: number, claims: number): number {
  return Math.max(nextInMs, -CATCH_UP_MS) + claims * everyMs
}

/** The times in `DueJobs`, from the jobs that a claim has left. */
export function nextLook(left: readonly { readonly dueInMs: number; readonly opensInMs: number | null }[]): {
  readonly nextDueInMs: number | null
  readonly turnInMs?: number
} {
  const next: { nextDueInMs: number | null; turnInMs?: number } = { nextDueInMs: null }
  for (const { dueInMs, opensInMs } of left) {
    const inMs = dueInMs > 0 ? dueInMs : opensInMs
    if (inMs === null) continue
    next.nextDueInMs = Math.min(inMs, next.nextDueInMs ?? inMs)
    if (dueInMs <= 0 && inMs > 0) next.turnInMs = Math.min(inMs, next.turnInMs ?? inMs)
  }
  return next
}

/** The defined kind behind a stored kind, whose controls it obeys. */
export function controlName(kind: string): string {
  return kind.startsWith(FINISHING) ? kind.slice(FINISHING.length) : kind
}

/** The kind of a webhook's parked events ends with the route's scope, which may hold a tenant. */
export function withoutScope(kind: string): string {
  return kind.startsWith('webhook.') ? kind.split('.', 2).join('.') : kind
}
