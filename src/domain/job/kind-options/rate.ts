/**
 * Rate: the numbers of a kind's `limit` that say how often jobs begin, and the limit of one scope.
 *
 * @module
 */

import type { TenantLimit } from '../../../contracts/store/job/tenant-limits.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../../shared/options.ts'

/** One of these at most. The turns are evenly spaced, and idle time allows no burst later. */
export interface Rate {
  /**
   * Most turns in any second, evenly spaced; 0.01 to 10_000.
   *
   * @remarks
   * Turns are 1,060 / `perSecond` milliseconds apart. Under the rate of a kind, each repeat of a call takes one, and so do retries and
   * jobs that continue after a wait. Under that of a scope, each job takes one, so only that rate may be slower than one turn
   * in 100 seconds.
   */
  readonly perSecond?: number | undefined
  /** The same for a minute; 1 to 600_000. */
  readonly perMinute?: number | undefined
  /** The same for an hour; 36 to 36_000_000, and from 1 for a scope. */
  readonly perHour?: number | undefined
  /** The same for 24 hours; 864 to 864_000_000, and from 1 for a scope. */
  readonly perDay?: number | undefined
}

/** The limit of one scope: a rate, a `concurrency`, or both. */
export interface ScopeLimit extends Rate {
  /** Most jobs of the scope that run at the same time; 1 to 1_000. */
  readonly concurrency?: number | undefined
}

export const CONCURRENCY_MAX = 1_000

const SECONDS = { perSecond: 1, perMinute: 60, perHour: 3_600, perDay: 86_400 } as const
export const RATES: readonly (keyof Rate)[] = ['perSecond', 'perMinute', 'perHour', 'perDay']
/** Added to each period. Without it, each delayed call would exceed the provider's count. */
const MARGIN_MS = 60

/** The repeat of a call waits for a turn of its kind's rate. Under a slower one, its provider could forget the key meanwhile. */
const TURN_OF_KIND_SECONDS_MAX = 100

/** Returns only the rate of a limit. @throws {TypeError} */
export function checkedRate(name: string, limit: Rate, of: 'kind' | 'scope' = 'kind'): Rate {
  const [unit, other] = RATES.filter((one) => limit[one] !== undefined)
  if (unit === undefined) return {}
  if (other !== undefined) throw new TypeError(`${name} takes one rate, but has ${unit} and ${other}`)
  const minOfScope = unit === 'perSecond' ? 0.01 : 1
  const min = of === 'scope' ? minOfScope : Math.max(minOfScope, SECONDS[unit] / TURN_OF_KIND_SECONDS_MAX)
  const [count, max] = [limit[unit], 10_000 * SECONDS[unit]]
  if (typeof count === 'number' && count >= min && count <= max) return { [unit]: count }
  const cure =
    of === 'scope'
      ? '. For a slower rate, use perHour or perDay, down to perDay: 1'
      : '. Put a slower rate into perScope, such as perScope: { perDay: 1 }, where retries and refunds wait for no turn'
  const hint = Number(count) > 0 && Number(count) < min ? cure : ''
  throw new TypeError(`${name}.${unit} takes a number from ${min} to ${max}, got ${describe(count)}${hint}`)
}

/** @throws {TypeError} */
export function checkedScopeLimit(name: string, limit: ScopeLimit): ScopeLimit {
  refuseUnknownOptions(name, limit, ['concurrency', ...RATES])
  integerOption(`${name}.concurrency`, limit.concurrency, { min: 1, max: CONCURRENCY_MAX, default: 1 })
  return { ...checkedRate(name, limit, 'scope'), concurrency: limit.concurrency }
}

/** 0 without a rate. */
export function turnMs(rate: Rate): number {
  const unit = RATES.find((one) => rate[one] !== undefined)
  return unit === undefined ? 0 : (SECONDS[unit] * 1_000 + MARGIN_MS) / Number(rate[unit])
}

export function tenantLimitOf(limit: ScopeLimit): TenantLimit {
  return { concurrency: limit.concurrency, everyMs: turnMs(limit) || undefined }
}
