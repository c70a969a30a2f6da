/**
 * Inherited headers: records that only carry the headers of a relay's record. Kafka Streams copies them to all outputs for one input, which
 * then share an id. Those ids stay, because marks of earlier releases have them.
 *
 * @module
 */

import type { Delivery, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { ID_HEADER } from '../../../contracts/broker/read-relay-headers.ts'
import { headerText, ORDERING_KEY_HEADER } from '../kit/headers.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { DESTINATION_HEADER, KEY_HEADER, type Origin, POSITION_HEADER } from './record.ts'

/** The outputs for one input lie close together. */
const IDS_MAX = 1_000
const REPORT_PAUSE_MS = 60_000
const STEP = 'Remove the eo- headers in that processor and give each output an id, or set identify'

/** A record with our id, and without the header that names its Kafka topic. */
interface Unmarked {
  readonly messageId: string
  readonly timestamp: string
  readonly position: string
}

export class InheritedHeaders {
  readonly #session: Session
  readonly #options: SubscriptionOptions
  /** The position of the first record with each id. */
  readonly #positions: Map<string, string> = new Map()
  /** For each partition, the last one. */
  readonly #last: Map<string, Unmarked> = new Map()
  #hasWarned = false
  #reportAt = 0

  constructor(session: Session, options: SubscriptionOptions) {
    this.#session = session
    this.#options = options
  }

  note({ headers, messageId }: Delivery, { topic, part }: Origin, timestamp: string): void {
    if (messageId === undefined || this.#options.identifies === true) return
    // A relay gives a record its ordering key as the key.
    const orderingKey = headerText(headers[ORDERING_KEY_HEADER])
    const hasOtherKey = orderingKey !== undefined && orderingKey !== headerText(headers[KEY_HEADER])
    if (hasOtherKey) this.#warn(topic)
    const destination = headerText(headers[DESTINATION_HEADER])
    // MirrorMaker puts the name of a cluster before that of a topic.
    const hasOtherTopic = destination !== undefined && destination !== topic && !topic.endsWith(`.${destination}`)
    const position = String(headers[POSITION_HEADER])
    if (hasOtherKey || hasOtherTopic) this.#noteOutput(messageId, position)
    else if (destination === undefined && ID_HEADER in headers)
      this.#noteUnmarked(part, { messageId, timestamp, position })
  }

  /**
   * Debezium and release 0.3.0 do not name their Kafka topic. They give a record a new time when they send it again, whereas Streams
   * gives all outputs the time of their input, and writes them one after the other.
   */
  #noteUnmarked(part: string, record: Unmarked): void {
    const last = this.#last.get(part)
    this.#last.set(part, record)
    if (last?.messageId === record.messageId && last.timestamp === record.timestamp) {
      this.#report(last.position, record.position)
    }
  }

  #noteOutput(messageId: string, position: string): void {
    const first = this.#positions.get(messageId) ?? position
    if (this.#positions.size >= IDS_MAX) this.#positions.delete(this.#positions.keys().next().value as string)
    this.#positions.set(messageId, first)
    this.#report(first, position)
  }

  #warn(topic: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#session.warn(
      'inherited headers',
      `Records of topic "${topic}" have another key than their headers say, so a processor such as Kafka Streams has copied the headers. Its outputs for one input share an id, and all but one count as duplicates. ${STEP}.`,
    )
  }

  #report(first: string, second: string): void {
    if (first === second || performance.now() < this.#reportAt) return
    this.#reportAt = performance.now() + REPORT_PAUSE_MS
    const warning = `Records ${first} and ${second} share an id, so only the first is applied. Unless they are one event that was sent twice, a processor such as Kafka Streams has copied the headers of its input. ${STEP}`
    // The next pair of records reports it again.
    void this.#options.onSkipped?.(1, warning).catch(() => {})
  }
}
