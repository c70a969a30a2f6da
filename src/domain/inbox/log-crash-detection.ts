/**
 * Log crash detection: notices a record of a log that kills its process. A log never says "redelivered", so one stream for each
 * consumer and part keeps the position at which its last owner began. (I15)
 *
 * Suspects run one by one, so a part is only suspected if two owners in a row began at one position, and the first of
 * them did not stop cleanly.
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'
import { bounded } from '../../shared/waiting.ts'
import type { Engine } from '../operation/engine.ts'
import { runChunk } from '../progress/chunk.ts'
import { markId } from './message/identity.ts'
import type { ConsumerSettings } from './settings.ts'

export interface Takeover {
  readonly format: 1
  /** Null after a clean stop. */
  readonly position: string | null
  readonly isSuspected: boolean
}

/** Shorter than the session of a log's consumer, which waits for the answer. */
const ANSWER_MS = 5_000
const STOPPED: Takeover = { format: 1, position: null, isSuspected: false }

/** @param isOwn - This process wrote `last`, so it has not crashed since. */
export function nextTakeover(last: Takeover, position: string, isOwn: boolean, prefetch: number): Takeover {
  // The records before the deadly one move the position a little. The suspected position stays, so the suspicion ends.
  const distance = Number(position) - Number(last.position)
  if (last.isSuspected && (position === last.position || (distance >= 0 && distance < prefetch))) return last
  return { format: 1, position, isSuspected: !isOwn && position === last.position }
}

export class LogCrashDetection<Tx> {
  readonly #engine: Engine<Tx>
  readonly #settings: ConsumerSettings<Tx>
  readonly #failed: (error: unknown) => void
  /** The number of this process's last write, by part. */
  readonly #written = new Map<string, number>()

  constructor(engine: Engine<Tx>, settings: ConsumerSettings<Tx>, failed: (error: unknown) => void) {
    this.#engine = engine
    this.#settings = settings
    this.#failed = failed
  }

  /** `onPart` of the contract. Without an answer of the store the part is suspected, which only costs time. */
  async isSuspected(part: string, position: string): Promise<boolean> {
    try {
      const { prefetch } = this.#settings
      const written = this.#change(part, (last, isOwn) => nextTakeover(last, position, isOwn, prefetch))
      const answer = await bounded(written, ANSWER_MS)
      if (answer.kind === 'done') return answer.value?.isSuspected === true
      throw new OnceError('STORE_UNAVAILABLE', `The database did not answer within ${ANSWER_MS} ms`)
    } catch (error) {
      this.#failed(error)
      return true
    }
  }

  /** After a clean stop the next owner of an idle part begins at the same position, and is no sign of a crash. */
  async stop(): Promise<void> {
    const parts = [...this.#written.keys()]
    const cleared = parts.map((part) => this.#change(part, (_, isOwn) => (isOwn ? STOPPED : undefined)))
    await bounded(Promise.allSettled(cleared), ANSWER_MS)
  }

  async #change(part: string, next: (last: Takeover, isOwn: boolean) => Takeover | undefined) {
    const { consumer, source } = this.#settings
    // Streams of this scope are not encrypted, and `erase` does not report them.
    const stream = { scope: 'effectively-once', name: `takeover ${consumer} ${markId(consumer, source.name, part)}` }
    const { advanced, number, position } = await runChunk<Tx, Takeover>(
      this.#engine,
      { ...stream, whenInProgress: 'wait', waitMs: ANSWER_MS, timeoutMs: ANSWER_MS },
      (at) => next(at.position?.format === 1 ? at.position : STOPPED, this.#written.get(part) === at.number - 1),
    )
    if (advanced) this.#written.set(part, number)
    return position
  }
}
