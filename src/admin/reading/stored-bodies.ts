/**
 * Stored bodies: every stored body of one message id, decrypted, in one form for outbox and inbox.
 *
 * @module
 */

import type { Delivery } from '../../contracts/broker/contract.ts'
import type { SentContent, WaitingContent } from '../../contracts/store/admin/message-contents.ts'
import type { InboxQuarantineEntry, KeptDelivery } from '../../contracts/store/inbox/inbox-store.ts'
import { readableError, revealedDetails, withReadableErrors } from '../../domain/encrypted/error-text.ts'
import { decryptedDelivery } from '../../domain/encrypted/inbox-message.ts'
import { decryptedMessage } from '../../domain/encrypted/message.ts'
import { normalisedId } from '../../domain/inbox/message/identity.ts'
import { retoStored } from '../../domain/inbox/message/stored-delivery.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { AT_MOST_ONCE } from '../../domain/outbox/message.ts'
import { toOutgoing } from '../../domain/relay/sender.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { keyMissing } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { UUID } from '../reference.ts'

export type Content = Pick<Delivery, 'body' | 'headers' | 'type' | 'contentEncoding'>

export interface Copy {
  readonly messageId: string | undefined
  readonly state: SentContent['state']
  readonly topic: string
  readonly contentType: string | undefined
  /** With `markId`, only in the inbox. */
  readonly consumer?: string
  readonly markId?: string
  readonly entry?: InboxQuarantineEntry
  readonly failure?: { readonly lastError: string; readonly errorDetails: string | undefined } | undefined
  /** A text says why it cannot be read. */
  readonly content: Content | string
}

/** For each of the outbox, waiting and quarantine. */
const COPIES_MAX = 20
const ENTRY_ID = /^[1-9]\d{0,17}$/

/** @param id - A message id, or the id of an entry in the quarantine of the inbox. */
export async function copiesOf({ store, ring }: Pick<Engine<unknown>, 'store' | 'ring'>, id: string): Promise<Copy[]> {
  const contents = await store.contents?.()
  if (contents === undefined && !ENTRY_ID.test(id)) {
    throw unsupportedByStore(
      new TypeError(
        `The store "${store.name}" cannot read a message by its message id. Use the id of its entry in the quarantine of the inbox`,
      ),
    )
  }
  const messageId = normalisedId(id)
  if (messageId === undefined) return []
  const ids = [...(ENTRY_ID.test(id) ? [id] : []), ...((await contents?.quarantined(messageId, COPIES_MAX)) ?? [])]
  const copies: Copy[] = []
  for (const entry of ids.length === 0 ? [] : await store.inbox.listQuarantine({ ids, limit: ids.length })) {
    const delivery = await store.inbox.readQuarantined(entry.id)
    if (delivery === undefined) continue
    const place = { state: 'quarantined', entry: withReadableErrors(entry, ring) } as const
    copies.push({ ...place, messageId: entry.messageId, ...received(entry, delivery, ring) })
  }
  for (const row of (await contents?.waiting(messageId, COPIES_MAX)) ?? []) {
    copies.push({ state: 'waiting', messageId, ...received(row, row.delivery, ring) })
  }
  for (const row of (UUID.test(messageId) ? await contents?.sent(messageId, COPIES_MAX) : []) ?? []) {
    const { state, topic, contentType } = row
    copies.push({ state, messageId, topic, contentType, content: sentContent(row, ring) })
  }
  return copies
}

function received(
  { markId, consumer, lastError }: Omit<WaitingContent, 'delivery'>,
  delivery: KeptDelivery,
  ring: KeyRing | undefined,
): Omit<Copy, 'state' | 'messageId'> {
  const failure = lastError
    ? { lastError: readableError(lastError, ring), errorDetails: revealedDetails(lastError, ring) }
    : undefined
  const names = { markId, consumer, failure, topic: delivery.topic, contentType: delivery.contentType }
  try {
    return { ...names, content: retoStored(decryptedDelivery(delivery, markId, ring)) }
  } catch (error) {
    if (!isOnceError(error)) throw error
    return { ...names, content: error.message }
  }
}

function sentContent(stored: SentContent, ring: KeyRing | undefined): Content | string {
  if (stored.encoding === 'erased') return 'It was erased'
  const row = ring !== undefined && stored.encoding === 'encrypted' ? decryptedMessage(stored, ring) : stored
  if (row.encoding === 'encrypted') return row.unreadable ?? keyMissing(row.payload).message
  const encoding = row.encoding.replace(AT_MOST_ONCE, '')
  const message = toOutgoing({ ...row, encoding, lane: 0, seq: 0, orderingKey: null, createdAtMs: 0 })
  // A row that no relay can decode is in quarantine for that reason, so its stored text is shown.
  if (typeof message === 'string')
    return { body: Buffer.from(row.payload), headers: { row: row.headers }, type: row.topic }
  return { body: Buffer.from(message.payload), headers: message.headers, type: row.topic }
}
