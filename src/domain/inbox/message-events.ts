/**
 * MessageEvents: what the listener of a consumer hears about messages. Names and numbers, never content. (T7)
 *
 * @module
 */

import type { InboxQuarantineReason } from '../../contracts/store/inbox.ts'
import type { AttemptResult } from './attempt.ts'
import type { Next } from './decide.ts'
import { type Envelope, kindOfError, type Refusal } from './envelope.ts'
import type { ConsumerEvent } from './events.ts'

export class MessageEvents {
  readonly #emit: ((event: ConsumerEvent) => void) | undefined

  /** @param emit - undefined = nobody listens, and nothing is made for nobody. */
  constructor(emit: ((event: ConsumerEvent) => void) | undefined) {
    this.#emit = emit
  }

  applied(item: Envelope, result: Extract<AttemptResult, { kind: 'committed' }>, startedMs: number): void {
    this.#emit?.({
      kind: 'applied',
      ...about(item),
      attempt: item.message.attempt,
      outputs: result.outputs,
      stale: result.stale,
      durationMs: performance.now() - startedMs,
    })
  }

  /** What is told with the message's name alone. */
  met(kind: 'duplicate' | 'mismatch' | 'fenced' | 'unresolved', item: Envelope): void {
    this.#emit?.({ kind, ...about(item) })
  }

  waiting(item: Envelope, next: Pick<Extract<Next, { kind: 'wait' }>, 'reason' | 'dueInMs'>, error: unknown): void {
    const { reason, dueInMs } = next
    this.#emit?.({
      kind: 'waiting',
      ...about(item),
      reason,
      attempt: item.message.attempt,
      dueInMs,
      error: kind(error),
    })
  }

  quarantined(item: Envelope, reason: InboxQuarantineReason, attempts: number, error: unknown): void {
    this.#emit?.({ kind: 'quarantined', ...about(item), reason, attempts, error: kind(error) })
  }

  refused({ mark, kept, reason }: Refusal): void {
    const { consumer, source, messageId: id } = mark
    this.#emit?.({ kind: 'quarantined', consumer, id, source, type: kept.type ?? kept.topic, reason, attempts: 0 })
  }

  /** The store will not take this message, for a reason of its own. */
  error(item: Envelope, error: unknown): void {
    this.#emit?.({ kind: 'error', ...about(item), error: kindOfError(error) })
  }

  split(consumer: string, size: number, error: unknown): void {
    this.#emit?.({ kind: 'split', consumer, size, error: kindOfError(error) })
  }
}

function about(item: Envelope): { consumer: string; id: string; source: string; type: string } {
  const { consumer, messageId, source } = item.mark
  return { consumer, id: messageId, source, type: item.message.type }
}

function kind(error: unknown): string | undefined {
  return error === undefined ? undefined : kindOfError(error)
}
