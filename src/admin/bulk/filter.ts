/**
 * The filter of `once.admin.bulk`: where it looks, and which rows it takes.
 *
 * @module
 */

import { type BulkRow, type BulkShelf, setAsideError } from '../../contracts/store/admin/bulk.ts'
import { EXPIRED } from '../../domain/operation/expired/permit.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import { withPlace } from '../../domain/stored/failure-text.ts'
import { OTHER_SECRET, OTHER_TYPE, SHARED_ID } from '../../domain/stored/parked-webhook-reasons.ts'
import { isLostCommitsReason } from '../../shared/final-step-reasons.ts'
import { booleanOption, choiceOption, describe, refuseUnknownOptions } from '../../shared/options.ts'
import { refusedCallIn } from '../../shared/refused-reason.ts'
import { periodOf } from '../period.ts'
import { withinScope } from '../scope-filter.ts'

export type BulkAct = 'redrive' | 'discard' | 'cancel'

/** `list` takes the rows that any act would take, and cancelled jobs. */
type Purpose = BulkAct | 'list'

/** A row must meet every condition. */
export interface BulkFilter {
  readonly of: 'operations' | 'outbox' | 'inbox'
  /**
   * Takes jobs and messages that wait for their next attempt, instead of parked operations and quarantined messages. A redrive
   * takes only those that have failed. Default: true if `cause` is one of theirs.
   *
   * @remarks
   * A cancel also takes healthy jobs, even running, sleeping and delayed ones, unless `cause` is `job-fails`.
   */
  readonly waiting?: boolean | undefined
  /**
   * The state or reason that `list` shows, such as `exhausted`, `handler-fails` or `no-queue`. `waiting`: none of those. Only
   * `refused` with a `kind`, and `refused-call`, redrive operations that a provider has refused.
   */
  readonly cause?: string | undefined
  /** A part of the last error, or its place, such as `src/tax.ts:12`. */
  readonly error?: string | undefined
  /** The kind of job. */
  readonly kind?: string | undefined
  /** The scope of an operation or its first parts, such as the tenant. */
  readonly scope?: ScopeInput | undefined
  /** The topic or the type of a message. */
  readonly topic?: string | undefined
  /**
   * Takes only the name that `list` shows: `topic` then means the type of a message that has one. Without `kind` or `topic` it
   * takes the rows that have no name, such as requests.
   */
  readonly exact?: boolean | undefined
  /** The consumer, or `listener:NAME`. */
  readonly consumer?: string | undefined
  readonly messageIds?: readonly string[] | undefined
  /** The period in which it was quarantined, or else created. Milliseconds since 1970. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
}

export type Shelf = BulkShelf | 'inboxQuarantine' | 'refused'

export interface Selection {
  readonly shelves: readonly Shelf[]
  readonly isWaiting: boolean
  readonly takes: (shelf: Shelf, row: BulkRow) => boolean
}

export const WHERE = 'once.admin.bulk'

/** `refused-call`: the refusal has parked the operation. A redrive of `refused` takes those too. */
export const REFUSED_CAUSES: readonly string[] = ['refused', 'refused-call']

const LOST_FINAL_STEP = 'lost-final-step'

/** Such work may have been applied before, or be another route's, so a redrive takes it only if the operator names the cause. */
const DOUBTFUL: readonly string[] = [EXPIRED, SHARED_ID, OTHER_SECRET, OTHER_TYPE, LOST_FINAL_STEP]

const STOPPED_CAUSES = {
  operations: ['parked', ...DOUBTFUL, 'unknown', ...REFUSED_CAUSES],
  outbox: ['invalid', 'undecodable', 'poison'],
  inbox: ['exhausted', 'refused', 'undecodable', 'mismatch', 'expired', 'no-identity'],
}

/** By stored reason. */
const WAITING_CAUSES: Record<BulkFilter['of'], Record<string, string>> = {
  operations: { failed: 'job-fails' },
  outbox: { returned: 'no-queue', refused: 'broker-refuses', unconfirmed: 'unconfirmed', behind: 'key-stopped' },
  inbox: { failed: 'handler-fails', 'no-handler': 'no-handler' },
}

/** A redrive of other waiting rows would achieve nothing, or start a delayed job before its time. */
export const FAILING: readonly string[] = ['job-fails', 'no-queue', 'broker-refuses', 'unconfirmed', 'handler-fails']

const OWN_MEMBERS = {
  operations: ['kind', 'scope'],
  outbox: ['topic', 'messageIds'],
  inbox: ['topic', 'messageIds', 'consumer'],
}
const ALL = ['operations', 'outbox', 'inbox']
const PLACES = { list: ALL, redrive: ALL, discard: ['outbox', 'inbox'], cancel: ['operations'] }

const whereOf = (act: Purpose) => (act === 'list' ? 'once.admin.matching' : WHERE)

export function causeOf(shelf: Shelf, { reason, lastError }: BulkRow): string {
  if (shelf === 'refused' || shelf === 'unknown') return shelf
  if (shelf === 'parked' && refusedCallIn(lastError) !== undefined) return 'refused-call'
  if (shelf === 'parked' && isLostCommitsReason(lastError)) return LOST_FINAL_STEP
  if (shelf === 'parked') return DOUBTFUL.find((cause) => cause === lastError) ?? shelf
  if (shelf === 'outboxQuarantine' || shelf === 'inboxQuarantine') return reason
  const of = shelf === 'processing' ? 'operations' : shelf === 'outboxParked' ? 'outbox' : 'inbox'
  return WAITING_CAUSES[of][reason] ?? 'waiting'
}

/** The name by which `list` groups a row. */
export function listedName({ name, type }: Pick<BulkRow, 'name' | 'type'>): string | undefined {
  return (type ?? name) || undefined
}

export function selectionOf(act: Purpose, filter: BulkFilter, reason: string): Selection {
  const isWaiting = checked(act, filter)
  const { of, cause, error, kind, topic, exact, consumer } = filter
  const { fromMs, toMs } = periodOf(whereOf(act), filter)
  const messageIds = filter.messageIds && new Set(filter.messageIds)
  const isInScope = withinScope(filter.scope)
  const isMeant = (row: BulkRow) =>
    isInScope(row.scope) &&
    (kind === undefined || row.name === kind) &&
    (topic === undefined || row.name === topic || row.type === topic) &&
    (exact !== true || listedName(row) === (kind ?? topic)) &&
    (consumer === undefined || row.consumer === consumer) &&
    (messageIds?.has(row.messageId ?? row.id) ?? true)
  const takes = (shelf: Shelf, row: BulkRow): boolean => {
    // Such a row only keeps the place of an entry of the quarantine.
    if (!isMeant(row) || (shelf === 'inboxWaiting' && row.reason === 'quarantined')) return false
    // A discard that died half way has replaced the cause and the time of such a message.
    if (isWaiting && act === 'discard' && row.lastError === setAsideError(reason)) return true
    if (isWaiting && shelf.endsWith('Quarantine')) return false
    if (row.sinceMs < fromMs || row.sinceMs >= toMs) return false
    if (error !== undefined && !hasError(row, error)) return false
    // The customer may have paid in another way since, so the operator has to ask for refused work.
    if (act === 'redrive' && of === 'operations' && refusedCallIn(row.lastError) !== undefined)
      return REFUSED_CAUSES.includes(cause ?? '')
    const own = causeOf(shelf, row)
    if (cause !== undefined && own !== cause) return false
    // A running request is not a job that waits.
    if (shelf === 'processing' && row.name === null) return false
    if (act === 'cancel') return row.reason !== 'cancelled'
    return act !== 'redrive' || (isWaiting ? FAILING.includes(own) : !DOUBTFUL.includes(own) || cause === own)
  }
  return { shelves: shelvesOf(act, of, isWaiting, cause), isWaiting, takes }
}

/** Line 12 is not a part of line 120. The name of a file counts only with its line, so a word takes no further jobs by their file. */
function hasError({ lastError, place }: BulkRow, part: string): boolean {
  if (place === undefined || !/:\d+$/.test(part)) return lastError?.includes(part) === true
  return `${withPlace(lastError, place)}:`.includes(`${part}:`)
}

function shelvesOf(act: Purpose, of: BulkFilter['of'], isWaiting: boolean, cause: string | undefined): Shelf[] {
  if (of === 'operations' && cause === 'refused') return ['refused', 'parked']
  if (of === 'operations') return [isWaiting ? 'processing' : cause === 'unknown' ? cause : 'parked']
  if (!isWaiting) return [`${of}Quarantine`]
  const waiting = of === 'outbox' ? 'outboxParked' : 'inboxWaiting'
  return act === 'discard' ? [`${of}Quarantine`, waiting] : [waiting]
}

/** Returns whether the filter means waiting rows. A mistake in a filter must never widen it. */
function checked(act: Purpose, filter: BulkFilter): boolean {
  const where = whereOf(act)
  const places = PLACES[act] as readonly BulkFilter['of'][]
  if (!places.includes(filter?.of))
    throw new TypeError(`${where}: ${act} takes a filter with of: ${places.join(' | ')}`)
  const { of, cause, messageIds = [] } = filter
  const known = ['of', 'waiting', 'cause', 'error', 'exact', 'fromMs', 'toMs', ...OWN_MEMBERS[of]]
  refuseUnknownOptions(`${where} on the ${of}`, filter, known)
  for (const name of ['error', 'kind', 'topic', 'consumer'] as const) {
    const text: unknown = filter[name]
    if (text !== undefined && (typeof text !== 'string' || text === ''))
      throw new TypeError(`${where} ${name} takes text, got ${describe(text)}`)
  }
  if (!Array.isArray(messageIds) || messageIds.some((id) => typeof id !== 'string'))
    throw new TypeError(`${where} messageIds takes a list of texts`)
  booleanOption(`${where} exact`, filter.exact, false)
  const waitingCauses = [...Object.values(WAITING_CAUSES[of]), 'waiting'].filter(
    (one) => act !== 'redrive' || FAILING.includes(one),
  )
  const isWaiting = booleanOption(`${where} waiting`, filter.waiting, waitingCauses.includes(cause ?? ''))
  const causes = [...(isWaiting ? [] : STOPPED_CAUSES[of]), ...(filter.waiting === false ? [] : waitingCauses)]
  choiceOption(`${where} cause`, cause, causes, '')
  if (of === 'operations' && cause === 'refused' && act !== 'list') {
    if (act === 'cancel') throw new TypeError(`${where}: refused jobs have ended; close them with account`)
    if (filter.kind === undefined && filter.exact !== true) throw new TypeError(`${where}: refused work needs its kind`)
  }
  return isWaiting
}
