/**
 * Operations by key and by customer. A record has only a hash of scope and key, so a key is hashed with each scope that the
 * customer may have.
 *
 * @module
 */

import type { OperationRow, Position } from '../../contracts/store/admin/finder.ts'
import { identify, uuidOf } from '../../domain/operation/identity.ts'
import type { Period } from '../period.ts'
import { RECENT_ROWS } from './operations-by-order.ts'
import { HASHES_MAX, SAMPLE_ROWS, type Search } from './shared-state.ts'

type Parts = readonly string[]

/** Most scopes of one customer that the index is asked for. */
const SCOPES_MAX = 1_000
const ROUTES_MAX = 1_000
/** Those of this package. Others are known from the rows of processes, or from the sample. */
const WEBHOOKS = ['stripe', 'adyen', 'shopify', 'github', 'slack', 'twilio']
const BUILD = 'build the index with `effectively-once migrate --index scope`'

/** @param tenant - The first parts of the scope; empty for a key alone. */
export async function ofKey(search: Search, tenant: Parts, key: string): Promise<readonly OperationRow[]> {
  const ids = new Set<string>()
  const scopes = [tenant, ...(await scopesToTry(search, tenant))]
  if (!isKey(key)) return []
  for (const scope of scopes) {
    if (ids.size === HASHES_MAX) break
    // The checks of `identify` would cost as much as the hash, and the id of an invalid scope matches nothing.
    if (scope.length > 0) ids.add(uuidOf(scope, key))
  }
  const runs = await search.ifAllowed('later runs of a key', () => search.finder.newestRuns([...ids]))
  return await search.finder.operations([...ids, ...(runs ?? [])])
}

/** Newest first, and one more than `limit` if there is another page. Undefined without the index. */
export async function ofCustomer(
  search: Search,
  tenant: Parts,
  { fromMs, toMs }: Period,
  { limit, after }: { readonly limit: number; readonly after: Position | undefined },
): Promise<readonly OperationRow[] | undefined> {
  const scopes = await indexedScopes(search, tenant)
  if (scopes === undefined) {
    search.unsearched.add(
      `Only calls among ${RECENT_ROWS} recent operations were searched. To list all operations of one customer, ${BUILD}.`,
    )
    return undefined
  }
  if (scopes.length > SCOPES_MAX) {
    search.unsearched.add(`Only ${SCOPES_MAX} scopes that begin like this were searched. Give more parts of the scope.`)
  }
  const before = after ?? {
    atMicros: Math.min(toMs * 1_000, Number.MAX_SAFE_INTEGER),
    id: '00000000-0000-0000-0000-000000000000',
  }
  return await search.finder.inPeriod(scopes.slice(0, SCOPES_MAX), fromMs, before, limit + 1)
}

function isKey(text: string): boolean {
  try {
    identify('any', text)
    return true
  } catch {
    return false
  }
}

function indexedScopes({ finder }: Search, tenant: Parts): Promise<readonly string[] | undefined> {
  const first = JSON.stringify(tenant).slice(0, -1)
  // The next character of a scope is one of `",]`, which all sort before `^`.
  return finder.scopes(first, `${first}^`, SCOPES_MAX + 1)
}

/** The likeliest first. */
async function scopesToTry(search: Search, tenant: Parts): Promise<readonly Parts[]> {
  const parsed = (scopes: readonly string[]) => scopes.map((scope) => JSON.parse(scope) as Parts)
  const isOfTenant = (scope: Parts) => tenant.every((part, at) => scope[at] === part)
  const indexed = await indexedScopes(search, tenant)
  if (indexed !== undefined && indexed.length <= SCOPES_MAX) return parsed(indexed)
  const sample = await search.finder.sampleScopes(SAMPLE_ROWS)
  const seen = parsed(sample.values)
  if (sample.isWhole) return seen.filter(isOfTenant)
  const better = tenant.length === 0 ? 'name the tenant' : `give the whole scope${indexed ? '' : `, or ${BUILD}`}`
  search.unsearched.add(
    `The key was tried with the known routes and webhooks, and the scopes of a sample. For a rare scope, ${better}.`,
  )
  const names = await knownNames(search)
  if (tenant.length > 0) return [...names, ...tailsOf(seen)].map((tail) => [...tenant, ...tail])
  const anonymous = new Set(seen.map(([first = '']) => first).filter((first) => first.startsWith('anonymous:')))
  return [...names, ...[...anonymous].flatMap((first) => names.map((name) => [first, ...name])), ...seen]
}

/** Each once: the thousands of scopes in a sample end in a few routes. */
function tailsOf(scopes: readonly Parts[]): Iterable<Parts> {
  const tails = new Map<string, Parts>()
  for (const scope of scopes) {
    for (let tail = scope.slice(1); tail.length > 0; tail = tail.slice(1)) tails.set(tail.join('\0'), tail)
  }
  return tails.values()
}

/** The ends of scopes: routes, webhooks with their parked events, and kinds, which many applications put there. */
async function knownNames(search: Search): Promise<Parts[]> {
  const stored = await search.ifAllowed('the names of routes', () => search.finder.routes(ROUTES_MAX))
  const own = [...search.engine.routeCounts.values()].map(({ route }) => route)
  const running = [...own, ...(await search.namesOf('route', 'worker'))]
  const webhooks = [...WEBHOOKS, ...running.flatMap((name) => /^webhook (\S+)/.exec(name)?.[1] ?? [])]
  return [
    ...[...(stored ?? []), ...running].map((name) => [name]),
    ...webhooks.flatMap((name) => [[`webhook:${name}`], [`webhook:${name}`, 'parked']]),
  ]
}
