/**
 * Erasure by key: the records that belong to one scope and key. Besides the operation itself, these are the later runs of a `latest`
 * job, the permit of an expired key, the jobs that a request has accepted, and a webhook's records under the parts that the route
 * adds to its scope.
 *
 * Two customers may use the same key. So a record in a longer scope is only erased if it is the one webhook event with this id.
 *
 * @module
 */

import type { EraseSearch, StoredOperation } from '../../contracts/store/admin/eraser.ts'
import { isAcceptedJob, readRequestId } from '../../domain/job/naming/accepted-by-route.ts'
import { permitIdOf } from '../../domain/operation/expired/permit.ts'
import { identify } from '../../domain/operation/identity.ts'
import { isRunOf, runIdsOf } from '../../domain/stored/runs-per-key.ts'
import type { EraseBatches } from './batches.ts'
import { leftOperation } from './not-erased.ts'

/** The parts after `webhook:NAME` (src/http/webhook/apply.ts). A long one is replaced by its hash. */
const SENDER = /^(endpoint|account|sender|sha256):/
const PARKED = 'parked'
/** The default name of a route. Any other last part of a scope may be a customer, to whom the tenant's jobs do not belong. */
const ROUTE = /^[A-Z]+ \//

export async function eraseKey(
  batches: EraseBatches,
  search: EraseSearch,
  parts: readonly string[],
  key: string,
): Promise<void> {
  const { id, scope } = identify(parts, key)
  const routeEnd = parts.findLastIndex((part) => !SENDER.test(part)) + 1
  const isWebhook = parts[routeEnd - 1]?.startsWith('webhook:') === true
  const newestId = await search.newestRun(id)
  const own = new Map<string, StoredOperation>()
  for (const [first, last] of [runIdsOf(id), ...[permitIdOf(id), newestId ?? id].map((one) => [one, one])]) {
    for await (const found of batches.found({ scopeStart: scope, first, last })) {
      if (found.id === newestId || isOfKey(found.id, id)) own.set(found.id, found)
    }
  }
  const longer: StoredOperation[] = []
  const needsLonger = isWebhook || own.size === 0
  if (needsLonger || newestId !== undefined) {
    const scopeStart = JSON.stringify(isWebhook ? parts.slice(0, routeEnd) : parts).slice(0, -1)
    for await (const found of batches.found({ scopeStart })) {
      if (found.scope !== scope) {
        const its = partsOf(found)
        const isNamed = needsLonger && parts.every((part) => its.includes(part))
        if (isNamed && isOfKey(found.id, identify(its, key).id)) longer.push(found)
      } else if (found.mayBeOldRun && found.hasData && !own.has(found.id)) {
        if (found.kind === own.get(newestId ?? '')?.kind) batches.leave(leftOperation(found.id, 'unmatched'))
      }
    }
  }
  batches.hasMatch ||= longer.length > 0
  const events = isWebhook ? longer.filter((found) => senderOf(found).slice(routeEnd).every(isSender)) : []
  const senders = new Set([...own.values(), ...events].map((found) => JSON.stringify(senderOf(found))))
  for (const found of own.values()) await batches.operation(found)
  for (const found of longer) {
    const isMeant = events.includes(found) && (senders.size === 1 || JSON.stringify(senderOf(found)) === scope)
    if (isMeant) await batches.operation(found)
    else if (!found.isErased) batches.leave(leftOperation(found.id, 'ambiguous'))
  }
  if (!isWebhook) await eraseAccepted(batches, parts, id, new Set(longer.map((found) => found.id)))
}

/** The scope of a request is its tenant and its route, or only the tenant with `uniqueWithin: 'tenant'`. */
async function eraseAccepted(
  batches: EraseBatches,
  parts: readonly string[],
  id: string,
  longerIds: ReadonlySet<string>,
): Promise<void> {
  const scopeStart = `${JSON.stringify(parts.slice(0, Math.max(1, parts.length - 1))).slice(0, -1)},`
  for await (const job of batches.found({ scopeStart, withContent: true })) {
    const its = partsOf(job)
    if (!isAcceptedJob(its.at(-1))) continue
    const requestId = readRequestId(job.digests)
    if (requestId === id) await batches.operation(job)
    else if (longerIds.has(requestId ?? '')) batches.leave(leftOperation(job.id, 'ambiguous'))
    else if (
      requestId === undefined &&
      job.hasData &&
      its.slice(0, -1).every((part, at) => part === (parts[at] ?? part))
    ) {
      batches.leave(leftOperation(job.id, 'unmatched'))
    }
  }
}

/** The jobs that the requests to one route have accepted. Their scope lacks the route, so only the request's record names it. */
export async function eraseAcceptedBy(batches: EraseBatches, parts: readonly string[]): Promise<void> {
  if (parts.length < 2) return
  const scope = JSON.stringify(parts)
  const scopeStart = `${JSON.stringify(parts.slice(0, -1)).slice(0, -1)},`
  for await (const job of batches.found({ scopeStart, withContent: true })) {
    const its = partsOf(job)
    if (job.scope === scope || its.length > parts.length || !isAcceptedJob(its.at(-1))) continue
    const request = await recordOf(batches, readRequestId(job.digests))
    if (request?.scope === scope) await batches.operation(job)
    else if (request === undefined && job.hasData && ROUTE.test(parts.at(-1) ?? '')) {
      batches.leave(leftOperation(job.id, 'unmatched'))
    }
  }
}

async function recordOf(batches: EraseBatches, id = ''): Promise<StoredOperation | undefined> {
  if (id !== '') for await (const found of batches.found({ scopeStart: '', first: id, last: id })) return found
  return undefined
}

const isOfKey = (id: string, keyId: string): boolean => isRunOf(id, keyId) || id === permitIdOf(keyId)
export const isSender = (part: string): boolean => SENDER.test(part)
const partsOf = ({ scope }: StoredOperation): string[] => JSON.parse(scope) as string[]

/** The scope of an event, also for its parked job and for the copy of a second route without a scope. */
function senderOf(found: StoredOperation): string[] {
  const parts = partsOf(found)
  if (parts.at(-1) === PARKED) parts.pop()
  if (parts.at(-1)?.startsWith('sender:') === true) parts.pop()
  return parts
}
