/**
 * Current outbox: for a service that is called by a handler and cannot be given its context.
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'
import type { Outbox } from '../outbox/buffer.ts'
import type { Message } from '../outbox/message.ts'
import { workInTransaction } from '../transaction/current-work.ts'

/**
 * Returns the outbox of the transaction in which the caller runs: that of a guarded route, `once.transaction`, a listener,
 * a consumer or `op.transaction`. If a transaction of your own on a guarded pool is rolled back after a message was added
 * inside it, the whole work fails, so that the message is not published.
 *
 * @throws {OnceError} NOT_A_TRANSACTION anywhere else.
 */
export function currentOutbox(): Outbox {
  const work = workInTransaction()
  const outbox = work?.outbox
  if (work?.open !== true || outbox === undefined) {
    throw new OnceError('NOT_A_TRANSACTION', 'currentOutbox() was called outside of a guarded transaction', {
      hint: 'In a transaction of your own, use once.in(client).outbox.',
    })
  }
  const add = (message: Message) => {
    const added = outbox.add(message)
    work.added = (work.added ?? 0) + 1
    return added
  }
  return { add: add as Outbox['add'] }
}
