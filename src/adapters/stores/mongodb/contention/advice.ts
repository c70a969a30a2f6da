/**
 * Advice: the warnings and errors of long or failed waits. They name calls and collections, never a filter.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { isPlain } from '../../../../shared/unknown-values.ts'
import type { Sent } from '../transaction/contention-interface.ts'
import { JOURNAL_CALLS_MAX } from '../transaction/journal.ts'

const FIND_HOLDER = 'If an idle transaction holds it, `effectively-once doctor` names its session.'
const RELIEVE = 'Read and write a document that many want last, move slow calls to a job, or split the document.'
const KEEP_JOURNAL =
  `A route waits only within its first ${JOURNAL_CALLS_MAX} calls and 1 MB. Use tx.collection() or joinMongoose instead of tx.session, ` +
  'toArray() instead of a cursor, and bulkWrite() instead of a builder'

const FIELDS_MAX = 5

/**
 * @param changed - The earlier call whose replay had another result.
 * @param fields - Those of that result which differed.
 */
export function whyLost(
  waited: Sent | undefined,
  changed: Sent | undefined,
  fields: readonly string[],
  wasDeadlock: boolean,
): string {
  if (changed === undefined) return `${named(waited)} met another writer and could not wait. ${KEEP_JOURNAL}`
  const cure = wasDeadlock
    ? 'Two requests took documents in opposite order: sort the ids first, or load them with one find()'
    : cureOf(changed, fields)
  const which = fields.length === 0 ? '' : ` (${fields.slice(0, FIELDS_MAX).join(', ')})`
  return `${named(changed)} had another result${which} after ${named(waited)} had waited for another writer. ${cure}`
}

/** @param collections - Those that the busy document may belong to. */
export function longWait(call: Sent | undefined, collections: readonly string[], afterMs: number): string {
  return `${named(call)} has waited ${afterMs} ms for ${aDocument(call, collections)} that other transactions use. ${RELIEVE} ${FIND_HOLDER}`
}

export function documentOverloaded(call: Sent | undefined, collections: readonly string[]): OnceError {
  const message = `Other transactions kept ${aDocument(call, collections)} busy that ${named(call)} needs, so this one was rolled back`
  return new OnceError('TOO_BUSY', message, { hint: RELIEVE })
}

export function storeOverloaded(limit: number): OnceError {
  return new OnceError('TOO_BUSY', `All ${limit} transactions (transactionsMax) were busy, so the work did not run`, {
    hint: 'Shorten the transactions, start more processes, or raise transactionsMax of mongodb().',
  })
}

function cureOf({ collection, method, given: [stages] }: Sent, fields: readonly string[]): string {
  if (collection === '' || /^(insert|update|replace|delete|bulk)/.test(method)) {
    return 'Make the call that waited first, and give an upsert its _id'
  }
  if (method.startsWith('find') && (fields.length === 0 || fields.includes('_id')))
    return 'It found other documents. Make the call that waited first, or read them by their _id'
  if (method.startsWith('find'))
    return 'Leave these fields out of the projection, or use updateOne() with $inc and the condition in its filter'
  if (method === 'aggregate' && Array.isArray(stages) && stages.some((stage) => isPlain(stage) && '$lookup' in stage))
    return 'Remove the fields that the handler does not need with $unset, or keep the _id of joined documents under that name, so that they are locked'
  return method === 'aggregate' || method === 'distinct'
    ? 'Make the call that waited first, or read the result in outside() if it need not be exact'
    : 'Keep the number in a document and use findOneAndUpdate() with $inc, or make the call that waited first'
}

/** With `$lookup`, the document need not be in the collection of the call. */
function aDocument(call: Sent | undefined, collections: readonly string[]): string {
  if (collections.every((name) => name === call?.collection)) return 'a document'
  return `a document of ${[...new Set(collections)].map((name) => `"${name}"`).join(' or ')}`
}

function named(call: Sent | undefined): string {
  if (call === undefined) return 'a call with tx.session'
  return call.collection === '' ? call.method : `${call.method}() on "${call.collection}"`
}
