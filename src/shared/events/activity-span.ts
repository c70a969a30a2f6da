/**
 * Activity span: work with a beginning and an end, such as a request or an attempt of a job. Its end is an event, and with a tracer it
 * is also a span. Without a subscriber the stream begins no activity, so callers hold `Activity | undefined`.
 *
 * @module
 */

import type { EventFacts, EventName, EventsOfPart, OnceEvent, Part } from './event.ts'
import type { Span } from './tracer.ts'

interface Emitter {
  send(event: OnceEvent, span: Span | undefined): void
}

/** Exporters look an event up by its name. A name that is joined anew must be copied and hashed for that each time. */
const names: Partial<Record<Part, Record<string, EventName>>> = {}

function nameOf(part: Part, result: string): EventName {
  const ofPart = (names[part] ??= {})
  return (ofPart[result] ??= `${part}.${result}` as EventName)
}

export class Activity<P extends Part> {
  readonly #stream: Emitter
  readonly #part: P
  readonly #name: string
  readonly #facts: EventFacts | undefined
  readonly #beganMs: number = performance.now()
  readonly span: Span | undefined
  #isEnded = false

  constructor(stream: Emitter, part: P, name: string, facts: EventFacts | undefined, span: Span | undefined) {
    this.#stream = stream
    this.#part = part
    this.#name = name
    this.#facts = facts
    this.span = span
  }

  /** Only the first end counts. */
  end(result: EventsOfPart[P], facts?: EventFacts): void {
    if (this.#isEnded) return
    this.#isEnded = true
    const durationMs = performance.now() - this.#beganMs
    const event = { event: nameOf(this.#part, result), atMs: Date.now(), name: this.#name, durationMs }
    // V8 copies a spread that follows other members by a slow path.
    this.#stream.send(Object.assign(event, this.#facts, facts), this.span)
  }
}

/** Calls `work` with the activity's span as the active one. */
export function during<T>(activity: { readonly span: Span | undefined } | undefined, work: () => T): T {
  return activity?.span === undefined ? work() : activity.span.run(work)
}
