/**
 * Backlogs: how many unconfirmed messages an ordering key or a topic may have, so that the last one is confirmed in time.
 *
 * `publishTimeoutMs` begins with `publish`, because the lane's lease has to cover it. But SQS takes ten messages of a key at a time,
 * and any broker can be slow. Without this limit the end of a long line would time out although every request succeeds.
 *
 * @module
 */

/** A slow answer is not always caused by the line, so the limit does not fall below this. */
export const BACKLOG_MIN = 128
/** For large messages it falls to this many bytes, because they take long on a slow network. */
const BACKLOG_BYTES_MIN = 1_048_576
/** The share of the time limit that a line may take. */
const SHARE = 0.5
/** With more lines, those without a message in flight are forgotten. */
const LINES_MAX = 10_000

interface Line {
  flights: number
  flightsMax: number
  /** Of its last message. */
  topic: string
}

export class Backlogs {
  readonly #lines: Map<string, Line> = new Map()
  readonly #allowedMs: number
  readonly #firstMax: number

  /** @param firstMax - The limit of a line before its first answer. */
  constructor(publishTimeoutMs: number, firstMax: number) {
    this.#allowedMs = publishTimeoutMs * SHARE
    this.#firstMax = firstMax
  }

  /** How many more messages of the line may be sent now. */
  room(name: string): number {
    const line = this.#lines.get(name)
    return line === undefined ? this.#firstMax : line.flightsMax - line.flights
  }

  /** The topic whose answer would make room. */
  topicOf(name: string): string | undefined {
    const line = this.#lines.get(name)
    return line?.flights === 0 ? undefined : line?.topic
  }

  /** @returns the message's place in the line, from 1. */
  sent(name: string, topic: string): number {
    const line = this.#lines.get(name) ?? this.#add(name, topic)
    line.topic = topic
    line.flights += 1
    return line.flights
  }

  /** @param tookMs - Undefined if the broker has not answered. */
  landed(name: string, place: number, bytes: number, tookMs: number | undefined): void {
    const line = this.#lines.get(name) as Line
    line.flights -= 1
    if (tookMs === undefined) return
    const least = Math.min(BACKLOG_MIN, Math.ceil(BACKLOG_BYTES_MIN / bytes))
    line.flightsMax = Math.max(least, Math.floor((place * this.#allowedMs) / tookMs))
  }

  #add(name: string, topic: string): Line {
    if (this.#lines.size % LINES_MAX === 0) {
      for (const [other, { flights }] of this.#lines) if (flights === 0) this.#lines.delete(other)
    }
    const line = { flights: 0, flightsMax: this.#firstMax, topic }
    this.#lines.set(name, line)
    return line
  }
}
