/**
 * Stream: hands the events of one `createOnce` to its subscribers, and to the diagnostics channel `effectively-once`.
 *
 * @module
 */

import { ErrorChannel } from '../on-error.ts'
import { callSafely } from '../safe-callback.ts'
import { Activity } from './activity-span.ts'
import { Counters } from './counters.ts'
import type { EventFacts, EventName, OnceEvent, Part } from './event.ts'
import type { Carrier, Span, Tracer } from './tracer.ts'

interface Channel {
  readonly hasSubscribers: boolean
  publish(event: OnceEvent): void
}

interface Subscriber {
  readonly listener: (event: OnceEvent) => unknown
  readonly onFailure: ((error: unknown) => void) | undefined
}

export class EventStream {
  /** Replaced at each change, so that a listener can unsubscribe during an event. */
  #subscribers: readonly Subscriber[] = []
  readonly #channel: Channel = process.getBuiltinModule('node:diagnostics_channel').channel('effectively-once')
  /** `identify` of createOnce. Facts get an `identity` only if this is set. */
  readonly identifies: boolean
  readonly tally: Counters = new Counters()
  /** Events hold no errors, but every part that has the stream also needs this. */
  readonly errors: ErrorChannel
  tracer: Tracer | undefined

  constructor(identifies = false, errors: ErrorChannel = new ErrorChannel()) {
    this.errors = errors
    this.identifies = identifies
  }

  /** Ask this before building the facts of an event on a hot path. */
  get isHeard(): boolean {
    return this.#subscribers.length > 0 || this.tracer !== undefined || this.#channel.hasSubscribers
  }

  /** @returns a function that unsubscribes. */
  subscribe(listener: Subscriber['listener'], onFailure?: Subscriber['onFailure']): () => void {
    const subscriber = { listener, onFailure }
    this.#subscribers = [...this.#subscribers, subscriber]
    return () => {
      this.#subscribers = this.#subscribers.filter((other) => other !== subscriber)
    }
  }

  emit(event: EventName, name: string, facts?: EventFacts): void {
    if (this.isHeard) this.send(Object.assign({ event, atMs: Date.now(), name }, facts))
  }

  /** @param span - Ends with this event, after the subscribers have got it. */
  send(whole: OnceEvent, span?: Span): void {
    for (const { listener, onFailure } of this.#subscribers) callSafely(listener, whole, onFailure)
    if (this.#channel.hasSubscribers) this.#channel.publish(copyOf(whole))
    span?.end(whole)
  }

  /** @param from - As in `Tracer.start`. */
  begin<P extends Part>(part: P, name: string, facts?: EventFacts, from?: readonly Carrier[]): Activity<P> | undefined {
    return this.isHeard ? new Activity(this, part, name, facts, this.tracer?.start(part, name, facts, from)) : undefined
  }
}

/**
 * For a listener of the application, which may change its event: the exporters read the original, and its scope may be that of a
 * running job. A frozen event would make such a listener throw, which on the channel ends the process.
 */
export function copyOf(event: OnceEvent): OnceEvent {
  if (event.identity === undefined) return { ...event }
  const identity = { ...event.identity }
  if (identity.scope !== undefined) identity.scope = [...identity.scope]
  return { ...event, identity }
}
