/**
 * Health: the answer to a readiness check. All callers share one question to the database.
 *
 * A broker that is down does not count against readiness, because the outbox keeps the messages.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Counters } from '../../shared/events/counters.ts'
import type { PartFacts, PartKind, PartState } from '../../shared/running-parts.ts'
import { bounded } from '../../shared/waiting.ts'
import type { Engine } from '../operation/engine.ts'

export interface OnceHealth {
  /** The database can be used, and `close` has not been called. */
  readonly ready: boolean
  /** If it is not ready: `CLOSING`, or the code of an error, such as STORE_UNAVAILABLE or SCHEMA_MISSING. */
  readonly reason: string | undefined
  /** Only while the check of a new server lasts: for how long jobs and events have waited for it. `ready` does not change. */
  readonly serverCheckMs?: number
  /** The parts that this process has started and not stopped. Later releases may add kinds and states. */
  readonly parts: readonly {
    readonly kind: PartKind
    readonly name: string
    readonly state: PartState
    /**
     * Only while the part is stalled: for how long a handler has made no progress, milliseconds. It is set after 15 seconds, or
     * after a longer `warnAfterMs`. The handler may be slow, or wait on a dead connection, so `state` and `ready` do not change.
     */
    readonly stalledMs?: number
  }[]
}

const ANSWER_MS = 2_000
/** An answer is reused for this time. */
const KEEP_MS = 1_000
/** A question without an answer holds a connection, so the next one is asked only after this time. */
const GIVE_UP_MS = 10_000
/** By then a store has cut the connections that it can prove dead. */
const STALLED_MS = 15_000
const UNAVAILABLE = 'STORE_UNAVAILABLE'

export class Health {
  readonly #engine: Engine<unknown>
  #failure: Promise<string | undefined> | undefined
  #question: AbortController | undefined
  #askAtMs = 0

  constructor(engine: Engine<unknown>) {
    this.#engine = engine
    // `pool.end()` would wait for the connection of an open question.
    engine.registry.onClose(() => this.#question?.abort())
  }

  async read(): Promise<OnceHealth> {
    const { registry, reporter, store } = this.#engine
    if (!registry.isClosing && performance.now() >= this.#askAtMs) detached(() => this.#ask())
    const failure = registry.isClosing ? undefined : await this.#failure
    const parts = registry.parts.map((part) => {
      const state = part.state()
      // A part learns of an outage only at its next poll.
      const isCutOff = state === 'running' && failure !== undefined
      const stall = stallOf(part, reporter.events.tally)
      return { kind: part.kind, name: part.name, state: isCutOff ? 'storeUnavailable' : state, ...stall } as const
    })
    const reason = registry.isClosing ? 'CLOSING' : failure
    const serverCheckMs = store.lastingCheckMs?.()
    return { ready: reason === undefined, reason, ...(serverCheckMs !== undefined && { serverCheckMs }), parts }
  }

  #ask(): void {
    this.#question?.abort()
    const question = new AbortController()
    this.#question = question
    this.#askAtMs = performance.now() + GIVE_UP_MS
    const asking = this.#check(question.signal).then((failure) => {
      if (this.#question === question) {
        this.#question = undefined
        this.#failure = Promise.resolve(failure)
        this.#askAtMs = performance.now() + KEEP_MS
      }
      return failure
    })
    this.#failure = bounded(asking, ANSWER_MS).then((answer) => (answer.kind === 'done' ? answer.value : UNAVAILABLE))
  }

  /** Returns only a code, because messages name the host, the database and the role. */
  async #check(signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.#engine.store.check({ signal })
      return undefined
    } catch (error) {
      return isOnceError(error) ? error.code : UNAVAILABLE
    }
  }
}

/** Only handlers can wait without a short limit. A part whose own statement gets no answer is `storeUnavailable`. */
function stallOf({ kind, name, handlers }: PartFacts, tally: Counters): { stalledMs?: number } {
  const { consumers = kind === 'consumer' ? [name] : [], kinds = kind === 'worker' ? name.split(',') : [] } =
    handlers ?? {}
  const stalledMs = Math.max(tally.hangingMs('consumer', consumers), tally.hangingMs('worker', kinds))
  return stalledMs < STALLED_MS ? {} : { stalledMs }
}
