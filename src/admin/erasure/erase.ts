/**
 * Erase: empties the stored data of a tenant or a customer, in batches. Unfinished work keeps its data, because money may
 * depend on it, and is reported. So is data that may be another customer's. A key stays in use until its retention ends, so a
 * late retry never runs again. (I1, I13)
 *
 * @module
 */

import type { AuditedError, MessagePlace, StoredMessage } from '../../contracts/store/admin/eraser.ts'
import { isAcceptedJob } from '../../domain/job/naming/accepted-by-route.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { identify, type ScopeInput, scopeParts } from '../../domain/operation/identity.ts'
import { scopeStartOf } from '../../domain/schedule/stored/rows.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct } from '../actor-and-reason.ts'
import { audit } from '../audit/audit.ts'
import { checkId } from '../reference.ts'
import { removeSchedules } from '../repair/stored-schedules.ts'
import { EraseBatches, type EraseReport } from './batches.ts'
import { eraseAcceptedBy, eraseKey, isSender } from './by-key.ts'
import { checkMatches, Matcher, type MessageMatch, refuseBomOrLineBreak } from './customer-match.ts'
import { LISTENER_JOBS, listFamily } from './family.ts'
import { AUDIT_ID, leftAudit, leftMessage, leftOperation, leftResent, leftStream } from './not-erased.ts'
import { ERASE_OPTIONS, type EraseOptions } from './options.ts'

/** Whose data to erase. It needs `scope` or `id`, `messages`, or both. */
export interface EraseReference {
  /**
   * The operations, requests, jobs and stored schedules whose scope begins with these parts: `'acme'` includes `['acme', 'POST /orders']`.
   *
   * @remarks
   * A route's scope is its option `scope`, followed by the route. A webhook's scope is its option `scope`, followed by a part such as
   * `webhook:stripe`, and its key is the event's id. A scope that names a route, without `key`, selects the jobs that a request has
   * accepted only until the request's record is purged.
   */
  readonly scope?: ScopeInput | undefined
  /** Only the operation with this key in that scope: all runs of a `latest` job, a request with the jobs that it accepted, or one event of a webhook. */
  readonly key?: string | undefined
  /** In place of `scope`: one operation or stream, or `'audit'`, as a report lists it. */
  readonly id?: string | undefined
  /** The messages that match one of these, and their listeners' jobs. Without it, no message is looked at. */
  readonly messages?: MessageMatch | readonly MessageMatch[] | undefined
}

/** In the order in which messages move, so that one which moves during the search is met again. */
const PLACES: readonly MessagePlace[] = ['outbox', 'waiting', 'inboxQuarantine', 'history', 'discarded', 'results']
const STREAMS = '["chunk",'
/** It holds the subscriptions of listeners. */
const OWN_STREAM = `${STREAMS}"effectively-once"]`

/** Implements `once.admin.erase`. */
export async function erase<Tx>(
  engine: Engine<Tx>,
  reference: EraseReference,
  options: EraseOptions,
): Promise<EraseReport> {
  checkAct(options)
  const { actor, reason, dryRun, batchRows, signal } = ERASE_OPTIONS.read('once.admin.erase', options)
  const { parts, matches } = checked(reference)
  const { key, id } = reference
  const eraser = await engine.store.eraser?.()
  if (eraser === undefined) throw new TypeError('this store does not support once.admin.erase')
  // The id of the key would match no record, and the report would call that complete.
  if (key !== undefined && engine.traits.partitioned === true)
    throw new TypeError('a partitioned store cannot erase by key')
  const batches = new EraseBatches(eraser, dryRun ? undefined : { actor, reason }, batchRows, signal)
  // First, so that no tick adds a job behind the search.
  if (parts !== undefined && key === undefined) {
    const act = dryRun ? undefined : { actor, reason }
    batches.schedules = await removeSchedules(engine, { scopeStart: scopeStartOf(parts) }, act, signal)
  }
  if (id === AUDIT_ID) await eraseAudit(batches)
  else if (id !== undefined) await eraseId(batches, id)
  else if (parts !== undefined && key === undefined) await eraseScope(batches, engine, parts, dryRun)
  else if (parts !== undefined && key !== undefined) await eraseKey(batches, eraser.search, parts, key)
  const matcher = matches && new Matcher(matches, engine)
  if (matcher !== undefined) await eraseMessages(batches, engine, matcher)
  const named = parts !== undefined && key !== undefined ? identify(parts, key).id : id
  await listFamily(batches, engine, {
    parts: key === undefined ? parts : undefined,
    id: named === AUDIT_ID ? undefined : named,
    messageIds: matcher?.messageIds ?? [],
    names: matcher?.names ?? [],
  })
  await batches.forgetActs()
  for await (const error of batches.auditedErrors()) {
    if (!mayBeSelected(error, id, parts, matches !== undefined)) continue
    batches.leave(leftAudit())
    break
  }
  return batches.report
}

function checked(reference: EraseReference): {
  readonly parts: readonly string[] | undefined
  readonly matches: readonly MessageMatch[] | undefined
} {
  refuseUnknownOptions('once.admin.erase', reference, ['scope', 'key', 'id', 'messages'])
  const { scope, key, id, messages } = reference
  if (scope === undefined ? key !== undefined || (messages ?? id) === undefined : id !== undefined) {
    throw new TypeError('once.admin.erase needs scope, messages or both; key needs scope, and id takes its place')
  }
  if (id !== undefined && id !== AUDIT_ID) checkId(id)
  const matches = messages === undefined ? undefined : checkMatches(messages)
  if (scope === undefined) return { parts: undefined, matches }
  const parts = scopeParts(scope)
  // A variable that happens to be undefined must not turn one operation into a whole tenant.
  if ('key' in reference) identify(parts, key as string)
  for (const part of parts) refuseBomOrLineBreak('scope', part)
  refuseBomOrLineBreak('key', key)
  return { parts, matches }
}

/** A stream without its position would start again from the beginning, so the operator ends each one by its id. */
async function eraseScope<Tx>(
  batches: EraseBatches,
  engine: Engine<Tx>,
  parts: readonly string[],
  dryRun: boolean,
): Promise<void> {
  const scope = JSON.stringify(parts)
  await batches.operations(scope)
  await eraseAcceptedBy(batches, parts)
  const hasJobs = !engine.parts.missing.includes('jobs')
  // Without its limit, the tenant's unfinished jobs would all run at once.
  const keepsLimits = dryRun || batches.leftOperations.size > 0
  if (hasJobs && (await engine.store.jobs.tenants.erase(scope.slice(0, -1), keepsLimits))) batches.hasMatch = true
  for await (const stream of batches.streams({ scopeStart: STREAMS + scope.slice(1, -1) })) {
    if (stream.scope !== OWN_STREAM) batches.leave(leftStream(stream.id))
  }
}

async function eraseId(batches: EraseBatches, id: string): Promise<void> {
  for await (const found of batches.found({ scopeStart: '', first: id, last: id })) await batches.operation(found)
  for await (const stream of batches.streams({ scopeStart: STREAMS, first: id, last: id })) {
    if (stream.scope !== OWN_STREAM) await batches.stream(id)
  }
}

/** Looks first, so that a role which does not own the table is refused only if there are texts. */
async function eraseAudit(batches: EraseBatches): Promise<void> {
  batches.hasMatch = true
  for await (const _ of batches.auditedErrors()) return await batches.eraseAuditedErrors()
}

/** A message has left nothing to compare, and a purged operation has no scope. */
function mayBeSelected(
  { operationId, scope }: AuditedError,
  id: string | undefined,
  parts: readonly string[] | undefined,
  hasMatches: boolean,
): boolean {
  if (operationId === undefined) return hasMatches
  if (operationId === id || (hasMatches && (scope?.startsWith(LISTENER_JOBS) ?? true))) return true
  if (parts === undefined) return false
  // With `key`, the scope of a webhook's event may have further parts in between, and a job of `accept` lacks the route.
  const its = scope === undefined ? parts : (JSON.parse(scope) as string[])
  return (isAcceptedJob(its.at(-1)) ? its.slice(0, -1) : its).every(
    (part, at) => part === (parts[at] ?? part) || isSender(part),
  )
}

async function eraseMessages<Tx>(batches: EraseBatches, { store }: Engine<Tx>, matcher: Matcher<Tx>): Promise<void> {
  // `resend` moves events against the order of the places, so they can pass the search.
  const lastResend = async () => store.history && (await audit(store, { act: 'history.resend', limit: 1 }))[0]
  const before = await lastResend()
  for (const place of PLACES) {
    const isFinished = place === 'history' || place === 'discarded' || place === 'results'
    for await (const messages of batches.messages(place)) {
      const found: StoredMessage[] = []
      for (const message of messages) {
        const match = matcher.ofMessage(message)
        if (typeof match === 'string') batches.leave(leftMessage(place, message, match))
        else if (match && isFinished && !(message.of === 'result' && message.waits)) found.push(message)
        else if (match) batches.leave(leftMessage(place, message))
      }
      if (isFinished) await batches.eraseMessages(place, found)
    }
  }
  const resent = await lastResend()
  if (resent !== undefined && resent.id !== before?.id) batches.leave(leftResent(resent.subject))
  for await (const job of batches.found({ scopeStart: LISTENER_JOBS, withContent: true })) {
    const match = matcher.ofJob(job)
    if (match === 'unmatched') batches.leave(leftOperation(job.id, match))
    else if (match) await batches.operation(job)
  }
}
