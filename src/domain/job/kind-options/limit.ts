/**
 * Limit: the option `limit` of a kind.
 *
 * @module
 */

import { type ClaimLimit, SHARED } from '../../../contracts/store/job/limits.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { Rule } from '../../../shared/option-table.ts'
import { choiceOption, describe, integerOption, refuseUnknownOptions, shown } from '../../../shared/options.ts'
import type { Registry } from '../../../shared/running-parts.ts'
import { checkName } from '../naming/step-name.ts'
import {
  CONCURRENCY_MAX,
  checkedRate,
  checkedScopeLimit,
  RATES,
  type Rate,
  type ScopeLimit,
  tenantLimitOf,
  turnMs,
} from './rate.ts'

/** Limits that the workers of all processes keep together. */
export interface KindLimit<Payload = unknown> extends Rate {
  /**
   * Kinds with the same name share one limit and one `Retry-After`, so they need the same rate, `concurrency` and
   * `costPerMinute`. Not with `perScope`.
   *
   * @remarks
   * The job that has been due longest goes next, counting its `headStartMs`. Workers with different kinds keep that order only if their
   * `pollMs` is below three seconds. Processes with different numbers together stay within the highest ones. During the deploy that adds
   * the name, old workers count each kind apart, so the provider may get the sum of both limits.
   */
  readonly name?: string | undefined
  /**
   * Most jobs that run at the same time; 1 to 1_000.
   *
   * @remarks
   * A job counts while it has a lease, so the jobs of a dead worker count until `leaseMs` has passed.
   */
  readonly concurrency?: number | undefined
  /**
   * Scopes take turns, and at most this many jobs of one scope run at the same time; 1 to 1_000. An object such as
   * `{ concurrency: 4, perMinute: 60 }` also gives each scope a rate. `kind.setLimit` gives a tenant other numbers.
   *
   * @remarks
   * A high number gives only the turns. Turns count jobs, not seconds, and hold within one kind. To keep slots for other kinds, also set
   * the kind's `concurrency`.
   */
  readonly perScope?: number | ScopeLimit | undefined
  /**
   * With `perScope`, a provider's `Retry-After` holds back only the job's `scope` (default). Set `kind` if all scopes call
   * the same provider.
   */
  readonly retryAfterHolds?: 'scope' | 'kind' | undefined
  /**
   * The weight of a job, such as its tokens. It gets the payload as `key` does. Needs `costPerMinute` and `perSecond`.
   *
   * @remarks
   * A heavy job runs in its turn, and delays those after it, by one minute at most. Jobs that `perSecond` allows within about 40 ms may
   * begin together. Every attempt pays the whole weight, also after a wait, so start a job for each call. A cancelled job pays nothing.
   * If this function throws or does not return a finite number from 0, the start fails.
   */
  readonly cost?: ((payload: Payload) => number) | undefined
  /** The sum of `cost` for the attempts that begin in a minute, evenly spaced; 1 to 10^12. */
  readonly costPerMinute?: number | undefined
  /**
   * The names of the calls that go to another provider, such as a fallback. Their `Retry-After` holds back no other job.
   *
   * @remarks
   * `fallback` also covers `fallback:7`, and the repeats of that name in a loop.
   */
  readonly otherCalls?: readonly string[] | undefined
}

/** The time for `costPerMinute`. With exactly a minute, each delayed call would exceed the provider's count. */
const MINUTE_MS = 63_600
const MEMBERS = ['name', ...RATES, 'concurrency', 'perScope', 'retryAfterHolds', 'cost', 'costPerMinute', 'otherCalls']

export const LIMIT: Rule<undefined> = { default: undefined, check: checkLimit }

function checkLimit(name: string, limit: KindLimit): KindLimit {
  if (typeof limit !== 'object' || limit === null) {
    throw new TypeError(`${name} takes { perSecond, concurrency, perScope }, got ${describe(limit)}`)
  }
  refuseUnknownOptions(name, limit, MEMBERS)
  const { concurrency, perScope, retryAfterHolds, cost, costPerMinute, otherCalls = [] } = limit
  const rate = checkedRate(name, limit)
  const hasRate = turnMs(rate) > 0
  // A job's cost is known only after its claim, so `perSecond` has to keep one claim from taking many heavy jobs.
  if ((cost ?? costPerMinute) !== undefined && (typeof cost !== 'function' || costPerMinute === undefined || !hasRate))
    throw new TypeError(`${name} takes cost, a function, only together with costPerMinute and perSecond`)
  if (!hasRate && (concurrency ?? perScope) === undefined)
    throw new TypeError(`${name} needs perSecond, concurrency or perScope`)
  integerOption(`${name}.concurrency`, concurrency, { min: 1, max: 1_000, default: 1 })
  const isObject = typeof perScope === 'object' && perScope !== null
  if (!isObject) integerOption(`${name}.perScope`, perScope, { min: 1, max: CONCURRENCY_MAX, default: 1 })
  const holds = perScope === undefined ? (['kind'] as const) : (['scope', 'kind'] as const)
  if (perScope === undefined && retryAfterHolds === 'scope')
    throw new TypeError(`${name}.retryAfterHolds: 'scope' needs perScope`)
  integerOption(`${name}.costPerMinute`, costPerMinute, { min: 1, max: 1e12, default: 1 })
  if (limit.name !== undefined) checkName(limit.name, `${name}.name`)
  if (limit.name !== undefined && perScope !== undefined)
    throw new TypeError(`${name} takes name or perScope, because scopes take turns only within one kind`)
  if (!Array.isArray(otherCalls)) throw new TypeError(`${name}.otherCalls takes a list, got ${describe(otherCalls)}`)
  for (const call of otherCalls) checkName(call, `${name}.otherCalls: a call's name`)
  return {
    name: limit.name,
    ...rate,
    concurrency,
    perScope: isObject ? checkedScopeLimit(`${name}.perScope`, perScope) : perScope,
    retryAfterHolds: choiceOption(`${name}.retryAfterHolds`, retryAfterHolds, holds, holds[0]),
    cost,
    costPerMinute,
    otherCalls: [...otherCalls],
  }
}

/**
 * Notes the limit of a kind that is being defined. A hot reload defines the kinds again one by one, so that is never refused.
 *
 * @throws {TypeError} Another kind has other numbers under this name.
 */
export function declareLimit({ limits }: Registry, kind: string, limit: KindLimit | undefined): void {
  const isReload = limits.delete(kind)
  if (limit === undefined) return
  const { name = kind, concurrency, costPerMinute } = limit
  const numbers =
    limit.name === undefined ? undefined : JSON.stringify({ ...checkedRate(name, limit), concurrency, costPerMinute })
  const [otherKind, other] = [...limits].findLast(([, one]) => one.name === name) ?? []
  if (!isReload && other !== undefined && other.numbers !== numbers) {
    const has = (one: string | undefined) => one ?? 'a limit of its own, without name'
    const both = `the kind ${kind} has ${has(numbers)}, and the kind ${otherKind} has ${has(other.numbers)}`
    throw new TypeError(
      `once.define: kinds that share the limit "${name}" need its name and the same numbers, but ${both}`,
    )
  }
  limits.set(kind, { name, numbers })
}

export function controlOfLimit(kind: string, { name }: KindLimit): string {
  return name === undefined ? kind : SHARED + name
}

export function claimLimit(kind: string, versions: readonly number[], limit: KindLimit): ClaimLimit {
  const { concurrency, perScope } = limit
  const ofKind = { name: controlOfLimit(kind, limit), versions, concurrency, everyMs: turnMs(limit) }
  if (typeof perScope !== 'object') return { ...ofKind, perScope }
  const ofScope = tenantLimitOf(perScope)
  return { ...ofKind, perScope: ofScope.concurrency ?? CONCURRENCY_MAX, scopeEveryMs: ofScope.everyMs }
}

/**
 * The time that a job's cost takes beyond the turn of its claim. A provider forgets a call after a minute, so no job stops the
 * others for longer.
 *
 * @throws The error of `cost`, or a TypeError for its result.
 */
export function costMs(limit: KindLimit, payload: unknown): number {
  const { cost, costPerMinute = 1 } = limit
  const weight = cost?.(payload)
  if (typeof weight !== 'number' || !Number.isFinite(weight) || weight < 0) {
    const got = typeof weight === 'number' ? shown(weight) : typeof weight
    throw inOwnWords(new TypeError(`limit.cost must return a finite number from 0, got ${got}`))
  }
  return Math.max(0, Math.min(weight / costPerMinute, 1) * MINUTE_MS - turnMs(limit))
}
