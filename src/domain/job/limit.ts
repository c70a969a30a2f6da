/**
 * Limit: the option `limit` of a kind.
 *
 * @module
 */

import type { ClaimLimit } from '../../contracts/store/job/limits.ts'
import type { Rule } from '../../shared/option-table.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'

/** Limits that the workers of all processes keep together. */
export interface KindLimit {
  /** Most attempts that begin in any second, evenly spaced; 0.01 to 10_000. */
  readonly perSecond?: number | undefined
  /** Most jobs that run at the same time; 1 to 1_000. */
  readonly concurrency?: number | undefined
}

/** The time for `perSecond` claims. With exactly a second, each delayed call would exceed the provider's count. */
const WINDOW_MS = 1_060

export const LIMIT: Rule<undefined> = { default: undefined, check: checkLimit }

function checkLimit(name: string, limit: KindLimit): KindLimit {
  if (typeof limit !== 'object' || limit === null) {
    throw new TypeError(`${name} takes { perSecond, concurrency }, got ${describe(limit)}`)
  }
  refuseUnknownOptions(name, limit, ['perSecond', 'concurrency'])
  const { perSecond, concurrency } = limit
  if (perSecond === undefined && concurrency === undefined)
    throw new TypeError(`${name} needs perSecond or concurrency`)
  if (perSecond !== undefined && !(typeof perSecond === 'number' && perSecond >= 0.01 && perSecond <= 10_000)) {
    throw new TypeError(`${name}.perSecond takes a number from 0.01 to 10000, got ${describe(perSecond)}`)
  }
  integerOption(`${name}.concurrency`, concurrency, { min: 1, max: 1_000, default: 1 })
  return { perSecond, concurrency }
}

export function claimLimit(
  name: string,
  versions: readonly number[],
  { perSecond, concurrency }: KindLimit,
): ClaimLimit {
  return { name, versions, concurrency, everyMs: perSecond === undefined ? 0 : WINDOW_MS / perSecond }
}
