/**
 * Inherited: records that only carry the headers of a relay's record. Kafka Streams copies them to all outputs for one input, which
 * then share an id. Those ids stay, because marks of earlier releases have them.
 *
 * @module
 */

import type { Delivery, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { headerText, ORDERING_KEY_HEADER } from '../kit/headers.ts'
import type { Session } from '../kit/link.ts'
import { DESTINATION_HEADER, KEY_HEADER, POSITION_HEADER } from './record.ts'

/** The outputs for one input lie close together. */
const IDS_MAX = 1_000
const REPORT_PAUSE_MS = 60_000
const STEP = 'Remove the eo- headers in that processor and give each output an id, or set identify'

export class Inherited {
  readonly #session: Session
  readonly #options: SubscriptionOptions
  /** The position of the first record with each id. */
  readonly #positions: Map<string, unknown> = new Map()
  #hasWarned = false
  #reportAt = 0

  constructor(session: Session, options: SubscriptionOptions) {
    this.#session = session
    this.#options = options
  }

  note({ headers, messageId }: Delivery, topic: string): void {
    // A relay gives a record its ordering key as the key.
    const orderingKey = headerText(headers[ORDERING_KEY_HEADER])
    const hasOtherKey = orderingKey !== undefined && orderingKey !== headerText(headers[KEY_HEADER])
    if (hasOtherKey) this.#warn(topic)
    const destination = headerText(headers[DESTINATION_HEADER]) ?? topic
    // MirrorMaker puts the name of a cluster before that of a topic.
    const hasOtherTopic = destination !== topic && !topic.endsWith(`.${destination}`)
    if (!(hasOtherKey || hasOtherTopic) || messageId === undefined || this.#options.identifies === true) return
    const first = this.#positions.get(messageId) ?? headers[POSITION_HEADER]
    if (this.#positions.size >= IDS_MAX) this.#positions.delete(this.#positions.keys().next().value as string)
    this.#positions.set(messageId, first)
    if (first !== headers[POSITION_HEADER]) this.#report(String(first), String(headers[POSITION_HEADER]))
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
    if (performance.now() < this.#reportAt) return
    this.#reportAt = performance.now() + REPORT_PAUSE_MS
    const warning = `Records ${first} and ${second} share an id, because a processor such as Kafka Streams has copied the headers of its input. Only the first is applied. ${STEP}`
    // The next pair of records reports it again.
    void this.#options.onSkipped?.(1, warning).catch(() => {})
  }
}
