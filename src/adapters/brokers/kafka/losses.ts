/**
 * Losses: records that Kafka has deleted before the group read them. Both clients go on with the oldest record, and at most log it.
 *
 * The group's offset, or its copy, is the only proof of a loss, so it must not move before the report is stored.
 *
 * @module
 */

import { bounded } from '../../../shared/waiting.ts'
import type { Session } from '../kit/link.ts'
import { kafkaReason } from './trouble.ts'

/** kafkajs sends no heartbeat meanwhile. */
const REPORT_MS = 15_000
/** Marks may have expired since, so sending all of them could apply some twice. */
const STEP = 'Send those messages again that were not applied, and raise retention.ms or retention.bytes of the topic'

export class Losses {
  readonly #group: string
  readonly #session: Session
  readonly #store: (count: number, warning: string) => Promise<void> | void
  /** For each partition, the end of its last reported loss. */
  readonly #reported: Map<string, number> = new Map()
  #reporting: Promise<void> = Promise.resolve()

  constructor(group: string, session: Session, store: (count: number, warning: string) => Promise<void> | void) {
    this.#group = group
    this.#session = session
    this.#store = store
  }

  /**
   * Reports the offsets from `start` on, and before `end`. Never rejects: if the report is not stored, the session ends, and the
   * next one finds the loss again.
   */
  report(part: string, start: number, end: number, known?: 'by the copy'): Promise<void> {
    const from = Math.max(start, this.#reported.get(part) ?? 0)
    if (start < 0 || from >= end) return this.#reporting
    this.#reported.set(part, end)
    const cause =
      known === undefined
        ? ` before group "${this.#group}" committed them`
        : `, and has no offset of group "${this.#group}" there, which was last seen before them`
    const warning = `Kafka has deleted offsets ${from} to ${end - 1} of ${part}${cause}. ${STEP}`
    this.#reporting = this.#reporting
      .then(async () => {
        if (this.#session.signal.aborted) return
        const answer = await bounded(Promise.resolve(this.#store(end - from, warning)), REPORT_MS)
        if (answer.kind === 'timeout') throw new Error(`no answer within ${REPORT_MS} ms`)
      })
      .catch((error: unknown) =>
        this.#session.lose(`cannot store the report of deleted records: ${kafkaReason(error)}`),
      )
    return this.#reporting
  }
}
