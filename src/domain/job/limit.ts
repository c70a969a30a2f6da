/**
 * Limit: the option `limit` of a kind.
 *
 * @module
 */

import type { ClaimLimit } from '../../contracts/store/job/limits.ts'
import type { Rule } from '../../shared/option-table.ts'
import { choiceOption, describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'

/** Limits that the workers of all processes keep together. */
export interface KindLimit {
  /** Most attempts that begin in any second, evenly spaced; 0.01 to 10_000. */
  readonly perSecond?: number | undefined
  /** Most jobs that run at the same time; 1 to 1_000. */
  readonly concurrency?: number | undefined
  /** Scopes take turns, and at most this many jobs of one scope run at the same time; 1 to 1_000. */
  readonly perScope?: number | undefined
  /**
   * With `perScope`, a provider's `Retry-After` holds back only the job's `scope` (default). Set `kind` if all scopes call
   * the same provider.
   */
  readonly retryAfterHolds?: 'scope' | 'kind' | undefined
}

/** The time for `perSecond` claims. With exactly a second, each delayed call would exceed the provider's count. */
const WINDOW_MS = 1_060

export const LIMIT: Rule<undefined> = { default: undefined, check: checkLimit }

function checkLimit(name: string, limit: KindLimit): KindLimit {
  if (typeof limit !== 'object' || limit === null) {
    throw new TypeError(`${name} takes { perSecond, concurrency, perScope }, got ${describe(limit)}`)
  }
  refuseUnknownOptions(name, limit, ['perSecond', 'concurrency', 'perScope', 'retryAfterHolds'])
  const { perSecond, concurrency, perScope, retryAfterHolds } = limit
  if ((perSecond ?? concurrency ?? perScope) === undefined)
    throw new TypeError(`${name} needs perSecond, concurrency or perScope`)
  if (perSecond !== undefined && !(typeof perSecond === 'number' && perSecond >= 0.01 && perSecond <= 10_000)) {
    throw new TypeError(`${name}.perSecond takes a number from 0.01 to 10000, got ${describe(perSecond)}`)
  }
  integerOption(`${name}.concurrency`, concurrency, { min: 1, max: 1_000, default: 1 })
  integerOption(`${name}.perScope`, perScope, { min: 1, max: 1_000, default: 1 })
  const holds = perScope === undefined ? (['kind'] as const) : (['scope', 'kind'] as const)
  if (perScope === undefined && retryAfterHolds === 'scope')
    throw new TypeError(`${name}.retryAfterHolds: 'scope' needs perScope`)
  return {
    perSecond,
    concurrency,
    perScope,
    retryAfterHolds: choiceOption(`${name}.retryAfterHolds`, retryAfterHolds, holds, holds[0]),
  }
}

export function claimLimit(
  name: string,
  versions: readonly number[],
  { perSecond, concurrency, perScope }: KindLimit,
): ClaimLimit {
  return { name, versions, concurrency, perScope, everyMs: perSecond === undefined ? 0 : WINDOW_MS / perSecond }
}
