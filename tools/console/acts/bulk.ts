/**
 * Bulk: an act on everything that a filter selects. `once.admin.bulk` checks the values, and continues after a stop.
 *
 * @module
 */

import type { AccountOptions } from '../../../src/admin/bulk/account-for-all.ts'
import type { BulkReport } from '../../../src/admin/bulk/bulk.ts'
import { orderText } from '../../../src/admin/inspection/unaccounted-calls.ts'
import type { RefusedRow } from '../../../src/contracts/store/effect/refused-work.ts'
import type { UnaccountedEffect } from '../../../src/contracts/store/effect/unaccounted-calls.ts'
import { type Asking, type Perform, Refusal, type Run } from '../handler-types.ts'
import type { Bulk, Runs } from '../protocol.ts'
import { subjectsOf } from '../subjects.ts'
import { bulkCommand } from './command.ts'
import { inPageWords } from './notices.ts'
import { entryVersionOf } from './subject-version.ts'
import { checkReason, checkShape, flag, object, optional, text } from './validate-input.ts'

/** Their versions must fit into the body of a question. */
const ENTRIES_MAX = 50_000

const count = optional(Number.isSafeInteger)
/** A command takes ids only for waiting messages, and the page sends none. */
const filter = (given: unknown) => object(given) && !Object.hasOwn(given as object, 'messageIds')

/** By ticket. Closing the connection stops an act too, but the page then misses the count of its last batches. */
const running = new Map<string | undefined, AbortController>()

export const stop: Perform<'stop'> = async (_asking, given) => {
  checkShape('Stop', given, { ticket: text })
  running.get(given.ticket)?.abort()
  return { isStopping: running.has(given.ticket) }
}

export const bulk: Run<'bulk'> = async (asking, given, onProgress) => {
  const stopped = new AbortController()
  running.set(given?.ticket, stopped)
  try {
    return await actOnMany({ ...asking, signal: AbortSignal.any([asking.signal, stopped.signal]) }, given, onProgress)
  } finally {
    running.delete(given?.ticket)
  }
}

const actOnMany: Run<'bulk'> = async ({ admin, person, signal }, given, onProgress) => {
  checkShape('Bulk', given, {
    act: text,
    filter,
    reason: text,
    ticket: optional(text),
    dryRun: optional(flag),
    resend: optional(flag),
    override: optional(flag),
    marks: optional((versions) => given.act === 'account' && Array.isArray(versions)),
    limit: count,
    perSecond: count,
  })
  const { dryRun, limit, perSecond } = given
  const reason = dryRun === true && given.reason.trim() === '' ? 'not given yet' : given.reason
  checkReason(reason)
  const options = { actor: person.name, reason, dryRun, limit, perSecond, onProgress, signal }
  if (given.act === 'account') return await accountForAll({ admin, person, signal }, given, options)
  const { resend, override } = given
  const flags = { ...(resend !== undefined && { resend }), ...(override === true && { override }) }
  const report = await admin.bulk(given.act, given.filter, { ...options, ...flags })
  const counted = { ...countedOf(given, report), ...flags }
  const ids = dryRun === true && given.filter.of === 'operations' ? report.sample.map(({ id }) => id) : []
  const message = inPageWords(report.message).join('\n')
  return { ...report, message, counted, command: bulkCommand(counted, person), named: await subjectsOf(admin, ids) }
}

/** The time keeps out rows that arrive later. An old operation can come to match too, so the number is bounded as well. */
function countedOf({ act, filter, reason, limit }: Bulk, { total, newestMs = 0 }: BulkReport): Bulk {
  if (total === 0) return { act, filter, reason, limit }
  const toMs = filter.toMs ?? Math.floor(newestMs) + 1
  return { act, filter: { ...filter, toMs }, reason, limit: Math.min(limit ?? total, total) }
}

/**
 * Accounts for the listed calls of an effect, or the refused jobs of a kind.
 *
 * A listed call has only an age, and an undo returns it to its old place. So no time can keep later entries out of the act.
 * The dry run gives the page a version of each entry instead, and the act takes only those.
 */
async function accountForAll(
  { admin, person }: Asking,
  given: Bulk,
  options: AccountOptions,
): Promise<Runs['bulk']['answer']> {
  const { effect, kind = '' } = given.filter
  checkShape('Bulk filter', given.filter, { of: text, [effect === undefined ? 'kind' : 'effect']: text })
  if (given.dryRun !== true && given.marks === undefined) throw new Refusal('invalid', 'This act needs its dry run.')
  const versions = new Set(given.marks)
  const only = (entry: UnaccountedEffect | RefusedRow) => {
    if (given.marks === undefined && versions.size < ENTRIES_MAX) versions.add(entryVersionOf(entry))
    return versions.has(entryVersionOf(entry))
  }
  const filter = effect === undefined ? { refused: kind, only } : { effect, only }
  const report = await admin.accountForAll(filter, options)
  const money = await admin.money(report.sample.map(({ id }) => id))
  const sample = report.sample.map((call) => {
    const { providerKey: id, cause = 'extra', ageMs } = call
    return { id, name: orderText(call, money), cause, lastError: null, sinceMs: Date.now() - ageMs }
  })
  const counted = {
    ...given,
    dryRun: undefined,
    limit: given.limit ?? (report.total || undefined),
    marks: [...versions],
  }
  return { ...report, sample, redrivenBefore: 0, counted, command: bulkCommand(counted, person) }
}
