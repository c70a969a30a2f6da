/**
 * Key adoption counts: the figures that a team needs before it makes keys mandatory, or lets the guard act.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import type { NamedCounts, RouteCounts } from '../../domain/operation/route-counts.ts'
import type { WarningCode } from '../../shared/warning-code.ts'
import type { Policy } from '../policy.ts'
import { type Matched, routeOf } from '../reports/route-name.ts'
import { ROUTES_MAX } from './stored-names.ts'

/** Counts a request, and returns the counts of its route. */
export function countRequest<Req>(
  engine: Engine<unknown>,
  policy: Policy<Req>,
  exchange: Matched,
  hasKey: boolean,
): NamedCounts {
  const counts = countsOf(engine, policy, exchange)
  counts.requests += 1
  engine.rows.start()
  if (hasKey) return counts
  counts.withoutKey += 1
  const place = policy.problems.keyPlace ?? 'Idempotency-Key'
  const text = `had no ${place}, so their retries may run again. Make the clients send one, then require it.`
  if (!policy.required) reportCount(engine, counts, { code: 'without-key', count: counts.withoutKey, text })
  return counts
}

function countsOf<Req>({ routeCounts }: Engine<unknown>, policy: Policy<Req>, matched: Matched): NamedCounts {
  const route = policy.operation ?? `${matched.method} ${matched.template ?? 'route'}`
  const known = routeCounts.get(route)
  if (known !== undefined) return known
  const name = routeOf(policy, matched)
  // The values in a mount path must leave room for the application's other routes.
  const key = routeCounts.size < ROUTES_MAX / 2 ? route : name
  const counts = routeCounts.get(key) ?? {
    route: key,
    name,
    observing: policy.observe,
    requests: 0,
    withoutKey: 0,
    replayed: 0,
    refused: {},
  }
  if (routeCounts.size < ROUTES_MAX) routeCounts.set(key, counts)
  return counts
}

/** Returns the new count. */
export function countRefusal({ refused }: RouteCounts, code: string): number {
  refused[code] = (refused[code] ?? 0) + 1
  return refused[code]
}

/** Reports the 1st, 10th, 100th ... case, so that the log shows how a count grows without a line for each request. */
export function reportCount(
  { reporter }: Engine<unknown>,
  { name, requests }: NamedCounts,
  { code, count, text }: { readonly code: WarningCode; readonly count: number; readonly text: string },
): void {
  if (!Number.isInteger(Math.log10(count))) return
  reporter.report(code, `${name}: ${count} of ${requests} requests to this process ${text}`)
}
