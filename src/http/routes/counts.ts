/**
 * Counts: the figures that a team needs before it makes keys mandatory, or lets the guard act.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import type { RouteCounts } from '../../domain/operation/route-counts.ts'
import type { Exchange } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { type Matched, routeOf } from '../reports/route-name.ts'
import { ROUTES_MAX } from './names.ts'

/** Counts a request, and returns the counts of its route. */
export function countRequest<Req>(
  engine: Engine<unknown>,
  policy: Policy<Req>,
  exchange: Pick<Exchange<unknown, Req>, 'method' | 'template'>,
  hasKey: boolean,
): RouteCounts {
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

function countsOf<Req>({ routeCounts }: Engine<unknown>, policy: Policy<Req>, matched: Matched): RouteCounts {
  const route = policy.operation ?? `${matched.method} ${matched.template ?? 'route'}`
  const known = routeCounts.get(route)
  if (known !== undefined) return known
  const counts = {
    route,
    name: routeOf(policy, matched),
    observing: policy.observe,
    requests: 0,
    withoutKey: 0,
    replayed: 0,
    refused: {},
  }
  if (routeCounts.size < ROUTES_MAX) routeCounts.set(route, counts)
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
  { route, requests }: RouteCounts,
  { code, count, text }: { readonly code: string; readonly count: number; readonly text: string },
): void {
  if (!Number.isInteger(Math.log10(count))) return
  reporter.report(code, `${route}: ${count} of ${requests} requests to this process ${text}`)
}
