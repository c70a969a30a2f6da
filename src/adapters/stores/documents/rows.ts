/**
 * Turns the values of the store contract into documents, and back. Pure functions.
 *
 * @module
 */

import { hash } from 'node:crypto'
import type {
  InboxMark,
  InboxQuarantineEntry,
  KeptDelivery,
  NewQuarantine,
  WaitingEntry,
} from '../../../contracts/store/inbox/inbox-store.ts'
import { summaryIn } from '../../../domain/stored/failure-text.ts'
import {
  type Content,
  type HeldMessage,
  HOLDING_FORMAT,
  type QuarantineDocument,
  type Shelf,
  type WaitingDocument,
} from './documents.ts'

/** Entries of a history that are kept. */
const HISTORY_MAX = 50

/** The members that stay the same when a message moves between waiting and quarantine. */
export type Message = Omit<HeldMessage, 'id' | 'attempts' | 'lastError' | 'history' | 'receivedAtMs'> & Content

export function toMessage(mark: NewQuarantine['mark'], delivery: KeptDelivery): Message {
  return {
    format: HOLDING_FORMAT,
    consumer: mark.consumer,
    source: mark.source,
    partition: mark.partition ?? null,
    fingerprint: base64(mark.fingerprint),
    memberDigests: mark.memberDigests === undefined ? null : base64(mark.memberDigests),
    queue: delivery.queue,
    topic: delivery.topic,
    type: delivery.type ?? null,
    contentType: delivery.contentType ?? null,
    orderingKey: delivery.orderingKey ?? null,
    sentAtMs: delivery.sentAtMs ?? null,
    pieces: null,
    transport: delivery.transport,
    body: delivery.body,
  }
}

export function toMark(id: string, messageId: string, held: HeldMessage): InboxMark {
  const { consumer, source, partition, memberDigests } = held
  return {
    id,
    consumer,
    source,
    messageId,
    fingerprint: Buffer.from(held.fingerprint, 'base64'),
    ...(memberDigests !== null && { memberDigests: Buffer.from(memberDigests, 'base64') }),
    ...(partition !== null && { partition }),
  }
}

export function toDelivery(held: HeldMessage & Content): KeptDelivery {
  return {
    queue: held.queue,
    topic: held.topic,
    type: held.type ?? undefined,
    contentType: held.contentType ?? undefined,
    orderingKey: held.orderingKey ?? undefined,
    sentAtMs: held.sentAtMs ?? undefined,
    transport: held.transport,
    body: held.body,
  }
}

export function toWaitingEntry(row: WaitingDocument): WaitingEntry {
  const { messageId, reason, dueAtMs, owner, receivedAtMs } = row
  const times = { dueAt: new Date(dueAtMs), createdAt: new Date(receivedAtMs) }
  return { ...listed(row), messageId, reason, claimed: owner !== null, ...times }
}

export function toQuarantineEntry(entry: QuarantineDocument): InboxQuarantineEntry {
  const { markId, messageId, reason, receivedAtMs, quarantinedAtMs } = entry
  const times = { receivedAt: new Date(receivedAtMs), quarantinedAt: new Date(quarantinedAtMs) }
  return { ...listed(entry), markId, messageId: messageId ?? undefined, reason, ...times }
}

/** The `key` of a waiting row. A hash has a fixed size, so no limit of an index can refuse it. */
export function keyOf(consumer: string, orderingKey: string): string {
  return hash('sha256', JSON.stringify([consumer, orderingKey]), 'hex').slice(0, 32)
}

/** The shelf of a row that is not blocked. */
export function shelfOf({ owner, reason }: Pick<WaitingDocument, 'owner' | 'reason'>): Shelf {
  if (owner !== null) return 'claimed'
  return reason === 'no-handler' || reason === 'quarantined' ? reason : 'ready'
}

export function withEvent(history: readonly object[], atMs: number, event: object): readonly object[] {
  return [...history, { ...event, at: new Date(atMs).toISOString() }].slice(-HISTORY_MAX)
}

/** The members that record a failed attempt; the row's own without an error. */
export function withFailure(
  { attempts, history, lastError }: Pick<HeldMessage, 'attempts' | 'history' | 'lastError'>,
  error: string | undefined,
  atMs: number,
): Pick<HeldMessage, 'history' | 'lastError'> {
  if (error === undefined) return { history, lastError }
  return {
    lastError: error,
    history: withEvent(history, atMs, { attempt: attempts, event: 'failed', error: summaryIn(error) }),
  }
}

export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}

type Listed = Pick<
  WaitingEntry,
  'id' | 'consumer' | 'source' | 'type' | 'topic' | 'orderingKey' | 'attempts' | 'lastError' | 'history'
>

function listed({ id, consumer, source, type, topic, orderingKey, attempts, lastError, history }: HeldMessage): Listed {
  const optional = { type: type ?? undefined, orderingKey: orderingKey ?? undefined, lastError: lastError ?? undefined }
  return { id, consumer, source, topic, attempts, history, ...optional }
}
