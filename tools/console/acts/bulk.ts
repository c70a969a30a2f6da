/**
 * Bulk: an act on everything that a filter selects. `once.admin.bulk` checks the values, and continues after a stop.
 *
 * @module
 */

import type { BulkReport } from '../../../src/admin/bulk/bulk.ts'
import type { Perform, Run } from '../handler-types.ts'
import type { Bulk } from '../protocol.ts'
import { accountForAll } from './account-all.ts'
import { bulkCommand } from './command.ts'
import { inPageWords } from './notices.ts'
import { checkReason, checkShape, flag, object, optional, text } from './validate-input.ts'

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
    marks: optional((versions) => given.act === 'account' && Array.isArray(versions)),
    limit: count,
    perSecond: count,
  })
  const { dryRun, limit, perSecond } = given
  const reason = dryRun === true && given.reason.trim() === '' ? 'not given yet' : given.reason
  checkReason(reason)
  const options = { actor: person.name, reason, dryRun, limit, perSecond, onProgress, signal }
  if (given.act === 'account') return await accountForAll({ admin, person, signal }, given, options)
  const flags = given.resend === undefined ? {} : { resend: given.resend }
  const report = await admin.bulk(given.act, given.filter, { ...options, ...flags })
  const counted = { ...countedOf(given, report), ...flags }
  return { ...report, message: inPageWords(report.message).join('\n'), counted, command: bulkCommand(counted, person) }
}

/** The time keeps out rows that arrive later. An old operation can come to match too, so the number is bounded as well. */
function countedOf({ act, filter, reason, limit }: Bulk, { total, newestMs = 0 }: BulkReport): Bulk {
  if (total === 0) return { act, filter, reason, limit }
  const toMs = filter.toMs ?? Math.floor(newestMs) + 1
  return { act, filter: { ...filter, toMs }, reason, limit: Math.min(limit ?? total, total) }
}
