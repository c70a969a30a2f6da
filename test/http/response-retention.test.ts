/** How long a route replays its response. */
import { expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import type { RouteOptions } from '../../src/http/options.ts'
import { createOnce, type OnceOptions } from '../../src/index.ts'
import { DAY_MS } from '../../src/shared/time-units.ts'
import { ageKeys, memory } from '../../tools/testing/index.ts'

const OFFLINE = { horizon: { clientOfflineMs: 180 * DAY_MS } }

test.for<
  [
    string,
    number,
    Pick<OnceOptions<unknown>, 'horizon'>,
    Pick<RouteOptions<Request>, 'horizonMs' | 'responseRetentionMs'>,
    number,
  ]
>([
  ['no horizon', 2, {}, {}, 409],
  ['the horizon of createOnce', 179, OFFLINE, {}, 200],
  ["the route's horizon, below the default retention", 6, {}, { horizonMs: 7 * DAY_MS }, 200],
  ['a horizon that has passed', 8, {}, { horizonMs: 7 * DAY_MS }, 409],
  ['a horizon and a shorter responseRetentionMs', 2, OFFLINE, { responseRetentionMs: DAY_MS }, 409],
])('with %s, a retry after %i days gets its status', async ([, days, shared, own, status]) => {
  const once = createOnce({ store: memory(), quiet: true, ...shared })
  const route = idempotency(once, { scope: () => 'acme', operation: 'POST /debit', ...own }, () => new Response('900'))
  const post = () =>
    route(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': 'tap-7' } }))
  await post()
  await ageKeys(once, days * DAY_MS)
  expect((await post()).status).toBe(status)
})
