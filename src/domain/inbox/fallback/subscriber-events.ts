/**
 * Subscriber events: the events about messages for `once.subscribe`.
 *
 * An attempt is an activity, which the next event about its message ends. Each message of a batch gets its own event, and the
 * first one that was applied ends the activity. So only one event of an attempt has a duration.
 *
 * @module
 */

import type { Source } from '../../../contracts/broker/contract.ts'
import { type Activity, during } from '../../../shared/events/activity-span.ts'
import { reasonOf } from '../../../shared/events/error-code.ts'
import type { EventFacts, EventsOfPart } from '../../../shared/events/event.ts'
import type { EventStream } from '../../../shared/events/stream.ts'
import type { WarningFacts } from '../../../shared/logger.ts'
import type { AttemptResult, Observer } from '../apply/attempt.ts'
import type { Envelope, Refusal } from '../message/envelope.ts'
import type { Disposition } from './disposition.ts'

interface Attempted {
  readonly result: AttemptResult
  readonly activity: Activity<'consumer'> | undefined
}

export class MessageStream implements Observer {
  readonly #events: EventStream | undefined
  readonly #consumer: string
  readonly #isListener: boolean
  readonly #origin: EventFacts
  /** Messages whose attempt has ended, and has no event yet. */
  readonly #unreported = new Map<Envelope, Attempted>()

  constructor(events: EventStream | undefined, consumer: string, isListener: boolean, source: Source) {
    this.#origin = { broker: source.brokerName, source: source.name }
    this.#events = events
    this.#consumer = consumer
    this.#isListener = isListener
  }

  get isHeard(): boolean {
    return this.#unreported.size > 0 || this.#events?.isHeard === true
  }

  get storesDetails(): boolean {
    return this.#events?.errors.hasDetails === true
  }

  /** Passes an error of the application's code to `onError` of createOnce. */
  threw(facts: WarningFacts): void {
    const code = this.#isListener ? 'listener-failed' : 'consumer-failed'
    this.#events?.errors.failed(code, { consumer: this.#consumer, ...facts })
  }

  async observe(envelopes: readonly Envelope[], attempt: () => Promise<AttemptResult>): Promise<AttemptResult> {
    const [first] = envelopes
    const facts =
      first !== undefined && envelopes.length === 1 ? this.#about(first) : this.#withOrigin({ count: envelopes.length })
    const from = this.#events?.tracer && envelopes.map(({ message }) => message.headers)
    const activity = this.#events?.begin('consumer', this.#consumer, facts, from)
    const result = await during(activity, attempt)
    const leader = result.kind === 'committed' ? Math.max(0, result.verdicts.indexOf('new')) : 0
    for (const [index, envelope] of envelopes.entries()) {
      this.#unreported.set(envelope, { result, activity: index === leader ? activity : undefined })
    }
    return result
  }

  emit(result: EventsOfPart['consumer'], envelope: Envelope, reason?: string): void {
    if (!this.isHeard) return
    const activity = this.#unreported.get(envelope)?.activity
    this.#unreported.delete(envelope)
    const facts = this.#about(envelope, reason)
    if (activity === undefined) this.#events?.emit(`consumer.${result}`, this.#consumer, facts)
    else activity.end(result, facts)
  }

  refused({ mark, reason, delivery }: Refusal, type: string): void {
    const { redelivered, orderingKey: key, correlationId } = delivery
    const identity = this.#events?.identifies === true && { identity: { key, correlationId } }
    const facts = { id: mark.messageId, type, redelivered, reason, ...identity }
    this.#events?.emit('consumer.quarantined', this.#consumer, this.#withOrigin(facts))
  }

  /** The messages of the batch are tried again in smaller parts. */
  split(batch: readonly Envelope[], reason: string): void {
    for (const envelope of batch) {
      this.#unreported.get(envelope)?.activity?.end('split', { reason })
      this.#unreported.delete(envelope)
    }
  }

  /** The dispatcher has the message back. If the store has nothing new about it, its attempt has had no event so far. */
  returned(envelope: Envelope, disposition: Disposition | undefined): void {
    const result = this.#unreported.size === 0 ? undefined : this.#unreported.get(envelope)?.result
    if (result === undefined) return
    if (disposition?.kind === 'done') {
      this.emit(disposition.outcome, envelope, disposition.outcome === 'waiting' ? 'behind' : undefined)
    } else if ('error' in result) this.emit('failed', envelope, reasonOf(result.error))
    else if (disposition?.kind === 'unavailable') this.emit('failed', envelope, reasonOf(disposition.error))
    else if ('verdicts' in result) this.emit('busy', envelope)
    else this.emit('failed', envelope, result.kind)
  }

  #withOrigin(facts: EventFacts): EventFacts {
    return this.#events?.tracer === undefined ? facts : Object.assign(facts, this.#origin)
  }

  /** The event stands for one message, so it takes back the `count` with which a batch has begun. */
  #about({ mark, message, key }: Envelope, reason?: string): EventFacts {
    const { type, attempt } = message
    // The inbox counts every waiting row as delivered before, but a listener gets each message as such a row.
    const redelivered = this.#isListener ? attempt > 1 : message.redelivered
    const facts = this.#withOrigin({ id: mark.messageId, type, attempt, redelivered, reason, count: undefined })
    if (this.#events?.identifies !== true) return facts
    return { ...facts, identity: { key: key ?? message.orderingKey, correlationId: message.correlationId } }
  }
}
