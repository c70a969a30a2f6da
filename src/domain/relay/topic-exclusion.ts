/**
 * Topic exclusion: which reads leave out the topics that do not answer.
 *
 * Their rows are read to be skipped or parked, which takes as long as their backlog is. Every second read therefore passes
 * them, so a row of another topic waits for one page of that backlog at most.
 *
 * @module
 */

import type { Window } from './window.ts'

/** With this many stopped keys and skipped rows in memory, only reads that exclude topics go on. With twice as many, none do. */
const WAITING_MAX = 100_000

type Backlog = Pick<Window, 'waiting' | 'heldUpTopics'>

export class TopicExclusion {
  readonly #window: Backlog
  /** The last read was a plain one, and left rows unread. */
  #isDue = false

  constructor(window: Backlog) {
    this.#window = window
  }

  get mayRead(): boolean {
    return !this.#isFull || (this.#window.waiting < 2 * WAITING_MAX && this.#window.heldUpTopics.length > 0)
  }

  /** The topics that the next read passes; undefined for a plain read. */
  get topics(): readonly string[] | undefined {
    if (!this.#isDue && !this.#isFull) return undefined
    const topics = this.#window.heldUpTopics
    return topics.length === 0 ? undefined : topics
  }

  /** Call after each read. @returns whether another one must follow. */
  hasRead(hasPassed: boolean, isCut: boolean): boolean {
    this.#isDue = isCut && !hasPassed
    return isCut || (hasPassed && !this.#isFull)
  }

  get #isFull(): boolean {
    return this.#window.waiting >= WAITING_MAX
  }
}
