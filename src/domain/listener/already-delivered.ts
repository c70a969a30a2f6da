/**
 * Already delivered: messages that the listeners have got and that the relay will send again, because the broker has returned them.
 *
 * A mark would recognise the repeat too, but there is none for a quarantined message or with `alreadyDone`, and it may be
 * purged before a queue is bound.
 *
 * @module
 */

import type { NewWaiting } from '../../contracts/store/inbox/inbox-store.ts'

/** Further messages are left to their marks. */
const DELIVERED_MAX = 100_000

export class AlreadyDelivered {
  /** Fingerprints by message id, because an id may be used again with other content. */
  readonly #fingerprints: Map<string, Uint8Array> = new Map()

  /** @param rows - Of one message. */
  has([row]: readonly NewWaiting[]): boolean {
    const known = row && this.#fingerprints.get(row.mark.messageId)
    return row !== undefined && known !== undefined && Buffer.compare(known, row.mark.fingerprint) === 0
  }

  add([row]: readonly NewWaiting[]): void {
    if (row === undefined || this.#fingerprints.size >= DELIVERED_MAX) return
    this.#fingerprints.set(row.mark.messageId, row.mark.fingerprint)
  }

  delete(messageId: string): void {
    this.#fingerprints.delete(messageId)
  }
}
