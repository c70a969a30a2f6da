/**
 * Not erased: the things that keep their data, and the next step for each.
 *
 * @module
 */

import type { MessagePlace, OperationLeft, StoredMessage } from '../../contracts/store/admin/eraser.ts'
import { shellWord } from '../../shared/shell-word.ts'

type Doubt = 'ambiguous' | 'unmatched' | 'caused' | 'copied'

/** Something that keeps its data. Take the next step, and erase again. */
export interface NotErased {
  readonly of: 'operation' | 'outbox' | 'inbox' | 'stream' | 'audit'
  /** As `list` shows it. */
  readonly id: string
  /** `next` explains each reason. Later releases may add reasons. */
  readonly reason: OperationLeft | Doubt | 'position' | 'unpublished' | 'waiting' | 'quarantined' | 'unreadable'
  /** A sentence for a person, with commands in backquotes. The wording may improve. */
  readonly next?: string
}

/** The `id` that selects the error texts in the audit. */
export const AUDIT_ID = 'audit'

const EXPIRES = 'otherwise the first `purge` after its retention removes it'

export function leftOperation(id: string, reason: OperationLeft | Doubt): NotErased {
  // NOT_APPLIED invites the caller to use a new key, which would repeat a call that is done.
  const end =
    `\`resolve ${id} --found RESULT --final\` if a step of it has taken effect, ` +
    `and only otherwise with \`resolve ${id} --not-applied --final\``
  const ifTheirs = `if \`show ${id} --data\` proves it the customer's, \`erase --id ${id}\``
  const next = {
    processing: `wait for its worker or caller, or \`cancel ${id}\`; if none will continue it, \`finish\` it, or end it with ${end}`,
    unknown: `check its call at the provider, then \`resolve ${id} --effect NAME\` with --found or --not-applied`,
    parked: `correct the cause and \`redrive ${id}\`, \`cancel ${id}\`, or end it with ${end}`,
    provisional: 'its resolve can still be undone; it becomes final with the first `purge` after 24 hours',
    unaccounted: 'refund or accept its listed call, then `account` the provider key that `list` shows',
    busy: 'another transaction held it; erase again',
    ambiguous: `it has this key in a longer scope; erase with the whole scope, or ${ifTheirs}`,
    caused: `the selected work has caused this job, which other customers may share; ${ifTheirs}`,
    copied: `it may have copied a result of its selected child; after it has ended, \`erase --id ${id}\``,
    unmatched: `it was stored without the names to compare; ${ifTheirs}, ${EXPIRES}, once you have accounted for its calls that \`list\` shows`,
  }
  return { of: 'operation', id, reason, next: next[reason] }
}

export function leftStream(id: string): NotErased {
  const next = `when the stream is no longer needed, \`erase --id ${id}\`; its next chunk fails with ERASED`
  return { of: 'stream', id, reason: 'position', next }
}

/** The last event stands for all that were sent again during the search. */
export function leftResent(id: string): NotErased {
  return { of: 'outbox', id, reason: 'busy', next: 'a `resend` moved events meanwhile; erase again after it has ended' }
}

/** One entry stands for all texts, because most of them do not show whose they are. */
export function leftAudit(): NotErased {
  const next =
    'a release before 0.3.0 copied error texts into the audit; to remove those of all customers, connect as the owner of the ' +
    `tables and \`erase --id ${AUDIT_ID}\``
  return { of: 'audit', id: AUDIT_ID, reason: 'unmatched', next }
}

/** @param doubt - Why it is not known whether the message is the customer's. */
export function leftMessage(
  place: MessagePlace,
  message: StoredMessage,
  doubt?: 'unreadable' | 'unmatched',
): NotErased {
  const { id, isQuarantined } = message
  const of = message.of === 'result' ? 'inbox' : message.of
  const state = isQuarantined ? 'quarantined' : of === 'outbox' ? 'unpublished' : 'waiting'
  const named = `--${of} ${shellWord(id)}`
  const byId = `\`erase --message-id ${shellWord(id)}\``
  const left = (next: string): NotErased => ({ of, id, reason: doubt ?? state, next })
  if (doubt === 'unmatched') {
    return left(`its request's fields are not stored; match by header, or if it is the customer's, ${byId}; ${EXPIRES}`)
  }
  if (doubt !== undefined && (place === 'history' || place === 'results')) return left(`it is damaged; ${byId}`)
  if (doubt !== undefined && (place === 'discarded' || isQuarantined)) {
    return left(`it is damaged; \`discard ${named} --final\``)
  }
  const next = {
    quarantined: `correct the cause and \`redrive ${named}\`, or \`discard ${named}\``,
    unpublished:
      'wait until a relay has published it; `list` shows whether its topic lacks a queue or a listener, or Debezium its slot',
    waiting: 'wait until its consumer has processed it; `list` shows whether its type lacks a handler',
  }
  return left(next[state])
}
