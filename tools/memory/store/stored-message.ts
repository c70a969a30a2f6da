/**
 * Rows of the outbox and of the inbox as the eraser reads them.
 *
 * @module
 */

import type { StoredMessage } from '../../../src/contracts/store/admin/eraser.ts'
import type { KeptDelivery, NewQuarantine } from '../../../src/contracts/store/inbox/inbox-store.ts'
import type { PendingRow } from '../../../src/contracts/store/outbox/outbox-store.ts'

interface Received {
  readonly mark: NewQuarantine['mark']
  readonly delivery: KeptDelivery
}

export function sentMessage(content: PendingRow, isQuarantined: boolean): StoredMessage {
  const { id, seq, orderingKey } = content
  const named = { row: `outbox ${seq}`, id, messageId: id, orderingKey: orderingKey ?? undefined }
  return { ...named, isQuarantined, of: 'outbox', content }
}

export function receivedMessage({ mark, delivery }: Received, id: string, isQuarantined: boolean): StoredMessage {
  const named = { row: `${mark.id} ${id}`, id, messageId: mark.messageId, orderingKey: delivery.orderingKey }
  return { ...named, isQuarantined, of: 'inbox', markId: mark.id, content: delivery }
}
