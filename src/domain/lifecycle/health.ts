/**
 * Health: the answer to a readiness check. All callers share one question to the database.
 *
 * A broker that is down does not count against readiness, because the outbox keeps the messages.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { PartKind, PartState } from '../../shared/running-parts.ts'
import { bounded } from '../../shared/waiting.ts'
import type { Engine } from '../operation/engine.ts'

export interface OnceHealth {
  /** The database can be used, and `close` has not been called. */
  readonly ready: boolean
  /** If it is not ready: `CLOSING`, or the code of an error, such as STORE_UNAVAILABLE or SCHEMA_MISSING. */
  readonly reason: string | undefined
  /** The parts that this process has started and not stopped. Later releases may add kinds and states. */
  readonly parts: readonly { readonly kind: PartKind; readonly name: string; readonly state: PartState }[]
}

const ANSWER_MS = 2_000
/** An answer is reused for this time. */
const KEEP_MS = 1_000
/** A question without an answer holds a connection, so the next one is asked only after this time. */
const GIVE_UP_MS = 10_000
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
    const { registry } = this.#engine
    if (!registry.isClosing && performance.now() >= this.#askAtMs) detached(() => this.#ask())
    const failure = registry.isClosing ? undefined : await this.#failure
    const parts = registry.parts.map((part) => {
      const state = part.state()
      // A part learns of an outage only at its next poll.
      const isCutOff = state === 'running' && failure !== undefined
      return { kind: part.kind, name: part.name, state: isCutOff ? 'storeUnavailable' : state } as const
    })
    const reason = registry.isClosing ? 'CLOSING' : failure
    return { ready: reason === undefined, reason, parts }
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
