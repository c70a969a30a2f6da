/**
 * Turns: only one connection of a process has statements at the server at a time.
 *
 * The database is read after each answer. If a poll overlapped a COMMIT, the rows of the COMMIT could be credited to the
 * poll. That change would have another name in each run, and its window would be dropped as a matter of timing.
 */
import { bounded } from '../../src/shared/waiting.ts'
import type { Step } from '../../tools/drill/wire/codec.ts'

/** A statement may wait for a lock that only the next connection can release. */
const TURN_MS_MAX = 500

interface Turn {
  readonly connection: Step['connection']
  readonly unanswered: Set<Step>
  readonly end: () => void
}

export class Turns {
  readonly #turnMsMax: number
  #current: Turn | undefined
  #last: Promise<unknown> = Promise.resolve()

  constructor(turnMsMax: number = TURN_MS_MAX) {
    this.#turnMsMax = turnMsMax
  }

  /** Resolves when `step` may be sent. The statements of a batch share a turn, because the server answers them together. */
  async enter(step: Step): Promise<void> {
    const { connection } = step
    if (this.#current !== undefined && this.#current.connection === connection) {
      this.#current.unanswered.add(step)
      return
    }
    const previous = this.#last
    let end = (): void => {}
    const ended = new Promise<void>((resolve) => {
      end = resolve
    })
    this.#last = previous.then(() => bounded(ended, this.#turnMsMax))
    await previous
    this.#current = { connection, unanswered: new Set([step]), end }
  }

  /** Call after `step` was answered and the database was read. */
  leave(step: Step): void {
    const turn = this.#current
    if (turn?.unanswered.delete(step) !== true || turn.unanswered.size > 0) return
    this.#current = undefined
    turn.end()
  }
}
