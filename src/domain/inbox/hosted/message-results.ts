/**
 * Message results: the outlet of one call. It keeps the outcome of each message, and fails the rest of a key after a failure. (I8)
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { Outlet } from '../dispatch/acks.ts'
import type { Finished } from '../fallback/disposition.ts'
import type { Envelope, Refusal } from '../message/envelope.ts'
import type { FailedReceipt, Receipt } from './options.ts'

export class MessageResults implements Outlet {
  readonly #messages: readonly (Envelope | Refusal)[]
  readonly #drop: (deliveries: readonly Delivery[]) => void
  readonly #receipts = new Map<Delivery | undefined, Receipt | FailedReceipt>()

  /** @param drop - Keeps these deliveries from starting. */
  constructor(messages: readonly (Envelope | Refusal)[], drop: (deliveries: readonly Delivery[]) => void) {
    this.#messages = messages
    this.#drop = drop
  }

  /** In the order of the messages; undefined while one has no outcome. */
  get all(): (Receipt | FailedReceipt)[] | undefined {
    const all = this.#messages.map(({ delivery }) => this.#receipts.get(delivery))
    return all.every((receipt) => receipt !== undefined) ? all : undefined
  }

  /** In the order of the messages. Those without an outcome have failed with this error. */
  orFailed(error: unknown): (Receipt | FailedReceipt)[] {
    return this.#messages.map(({ delivery }) => this.#receipts.get(delivery) ?? { outcome: 'failed', error })
  }

  decided(delivery: Delivery, disposition: Finished): void {
    if (disposition.kind === 'done') return void this.#receipts.set(delivery, { outcome: disposition.outcome })
    this.#receipts.set(delivery, { outcome: 'failed', error: disposition.error })
    const [failed, ...later] = this.#messages.slice(this.#messages.findIndex((one) => one.delivery === delivery))
    const key = keyOf(failed)
    if (key === undefined) return
    const rest = later.flatMap((one) =>
      keyOf(one) === key && !this.#receipts.has(one.delivery) ? (one.delivery ?? []) : [],
    )
    const error = inOwnWords(
      new Error('an earlier message of its ordering key has failed', { cause: disposition.error }),
    )
    for (const one of rest) this.#receipts.set(one, { outcome: 'failed', error })
    this.#drop(rest)
  }

  acknowledge(): void {}

  flush(): void {}
}

function keyOf(message: Envelope | Refusal | undefined): string | undefined {
  return message !== undefined && 'key' in message ? message.key : undefined
}
