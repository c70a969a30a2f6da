/**
 * MessageEvents: what the listener of a consumer hears about messages. Names and numbers, never content. (T7)
 *
 * @module
 */

import type { InboxQuarantineReason } from '../../contracts/store/inbox.ts'
import type { AttemptResult } from './attempt.ts'
import type { Next } from './decide.ts'
import { type Envelope, kindOfError, type Refusal } from './envelope.ts'
import type { ConsumerReport } from './events.ts'

export class MessageEvents {
  readonly #emit: ((event: ConsumerReport) => void) | undefined

  /** @param emit - undefined = nobody listens, and nothing is made for nobody. */
  constructor(emit: ((event: ConsumerReport) => void) | undefined) {
    this.#emit = emit
  }

  applied(item: Envelope, result: Extract<AttemptResult, { kind: 'committed' }>, startedMs: number): void {
    this.#emit?.({
      event: 'applied',
      ...about(item),
      attempt: item.message.attempt,
      outputs: result.outputs,
      stale: result.stale,
      durationMs: performance.now() - startedMs,
    })
  }

  /** What is told with the message's name alone. */
  met(event: 'duplicate' | 'mismatch' | 'leaseLost' | 'unresolved', item: Envelope): void {
    this.#emit?.({ event, ...about(item) })
  }

  waiting(item: Envelope, next: Pick<Extract<Next, { kind: 'wait' }>, 'reason' | 'dueInMs'>, error: unknown): void {
    const { reason, dueInMs } = next
    this.#emit?.({
      event: 'waiting',
      ...about(item),
      reason,
      attempt: item.message.attempt,
      dueInMs,
      errorName: kind(error),
    })
  }

  quarantined(item: Envelope, reason: InboxQuarantineReason, attempts: number, error: unknown): void {
    this.#emit?.({ event: 'quarantined', ...about(item), reason, attempts, errorName: kind(error) })
  }

  refused({ mark, kept, reason }: Refusal): void {
    const { consumer, source, messageId: id } = mark
    this.#emit?.({ event: 'quarantined', consumer, id, source, type: kept.type ?? kept.topic, reason, attempts: 0 })
  }

  /** The store will not take this message, for a reason of its own. */
  error(item: Envelope, error: unknown): void {
    this.#emit?.({ event: 'error', ...about(item), errorName: kindOfError(error) })
  }

  split(consumer: string, size: number, error: unknown): void {
    this.#emit?.({ event: 'split', consumer, size, errorName: kindOfError(error) })
  }
}

function about(item: Envelope): { consumer: string; id: string; source: string; type: string } {
  const { consumer, messageId, source } = item.mark
  return { consumer, id: messageId, source, type: item.message.type }
}

function kind(error: unknown): string | undefined {
  return error === undefined ? undefined : kindOfError(error)
}
