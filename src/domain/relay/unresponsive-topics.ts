/**
 * Unresponsive topics: one whose queue does not confirm would fill the window, and nothing else would leave. Its messages are
 * parked without being sent, however many they are; one at a time is sent to see whether the queue answers again.
 *
 * @module
 */

import type { Backoff } from '../../shared/waiting.ts'
import { backoffMs } from '../../shared/waiting.ts'

/** If a topic times out on this many connections in a row, the topic is to blame and not the connection. */
const WAITS_MAX = 2

interface Topic {
  waits: number
  /** The last connection that was counted. */
  connection: number
  /** When the next message may be sent. Monotonic milliseconds. */
  probeAt: number
  /** One message is on its way to see whether the queue answers. */
  probing: boolean
}

export class UnresponsiveTopics {
  readonly #backoff: Backoff
  readonly #topics: Map<string, Topic> = new Map()
  #connection = 0

  constructor(backoff: Backoff) {
    this.#backoff = backoff
  }

  /**
   * Records that a message timed out.
   *
   * @param overtaken - Later messages were confirmed.
   * @returns whether its topic is to blame, and not the connection.
   */
  waited(name: string, overtaken: boolean, nowMs: number): boolean {
    const topic = this.#topics.get(name) ?? { waits: 0, connection: -1, probeAt: 0, probing: true }
    this.#topics.set(name, topic)
    const wasSilent = topic.waits >= WAITS_MAX
    if (wasSilent ? topic.probing : overtaken || topic.connection !== this.#connection) {
      topic.connection = this.#connection
      topic.waits = Math.max(topic.waits + 1, overtaken ? WAITS_MAX : 0)
      topic.probing = false
      topic.probeAt = nowMs + backoffMs(Math.max(1, topic.waits - WAITS_MAX + 1), this.#backoff)
    }
    return topic.waits >= WAITS_MAX
  }

  get names(): string[] {
    return [...this.#topics.keys()].filter((name) => this.has(name))
  }

  has(name: string): boolean {
    return (this.#topics.get(name)?.waits ?? 0) >= WAITS_MAX
  }

  confirmed(name: string): void {
    if (this.#topics.size > 0) this.#topics.delete(name)
  }

  reconnected(): void {
    this.#connection += 1
  }

  /** How long a message of this topic has to wait; 0 = it is sent now. */
  holdMs(name: string, nowMs: number, answerMs: number): number {
    const topic = this.#topics.size === 0 ? undefined : this.#topics.get(name)
    if (topic === undefined || topic.waits < WAITS_MAX) return 0
    if (nowMs >= topic.probeAt) {
      topic.probing = true
      // The other messages wait for the result of this one.
      topic.probeAt = nowMs + 2 * answerMs
      return 0
    }
    // Without jitter they would all be due at the same moment.
    return Math.ceil((topic.probeAt - nowMs) * (1 + Math.random()))
  }
}
