/**
 * Lost records: those that the group will never read. If Kafka has deleted them, both clients go on with the oldest record, and at most
 * log it.
 *
 * The group's offset, or its copy, is the only proof of a loss, so it must not move before the report is stored.
 *
 * @module
 */

import { bounded } from '../../../shared/waiting.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { kafkaReason } from './warnings.ts'

/** kafkajs sends no heartbeat meanwhile. */
const REPORT_MS = 15_000
/** Marks may have expired since, so sending all of them could apply some twice. */
const RESEND = 'Send those messages again that were not applied'
const RETAIN = `${RESEND}, and raise retention.ms or retention.bytes of the topic`
const WARNINGS = {
  deleted: (offsets: string, group: string): string =>
    `Kafka has deleted ${offsets} before group "${group}" committed them. ${RETAIN}`,
  forgotten: (offsets: string, group: string): string =>
    `Kafka has deleted ${offsets}, and has no offset of group "${group}" there, which was last seen before them. ${RETAIN}`,
  moved: (offsets: string, group: string): string =>
    `A reset or another program has moved group "${group}" past ${offsets}. If their messages were not applied and you need them, reset the group to the first of these offsets`,
}

export class LostRecords {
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
  report(part: string, start: number, end: number, cause: keyof typeof WARNINGS = 'deleted'): Promise<void> {
    const from = Math.max(start, this.#reported.get(part) ?? 0)
    if (start < 0 || from >= end) return this.#reporting
    this.#reported.set(part, end)
    return this.#keep(end - from, WARNINGS[cause](`offsets ${from} to ${end - 1} of ${part}`, this.#group))
  }

  /** The partition is not the one that the group has read. The unread records of that one cannot be counted. */
  reportReplaced(part: string, reached: number): Promise<void> {
    const cause = `Partition ${part} was created again or truncated after group "${this.#group}" had reached offset ${reached}`
    return this.#keep(1, `${cause}. If it had later records, they are lost. ${RESEND}`)
  }

  /** The topic is not the one that the group has read. */
  reportOtherTopic(topic: string): Promise<void> {
    const cause = `Topic "${topic}" was created again, or is a copy on another cluster. If it was created again, its unread records are lost, and group "${this.#group}" may have skipped the first new ones`
    return this.#keep(1, `${cause}. Then reset the group to the oldest record: marks skip the applied ones`)
  }

  /** The topic has no id, and the times of its records do not show whether it is the one that the group has read. */
  reportOldRecords(topic: string): Promise<void> {
    const cause = `Topic "${topic}" may have been created again: it has no id, and records were added with old timestamps, or compacted`
    const step = `If the topic was deleted, reset group "${this.#group}" to the oldest record: marks skip the applied ones`
    return this.#keep(1, `${cause}. ${step}. If not, nothing is lost`)
  }

  /** The topic has no id, and the group reads it from its start again. */
  reportNoOffsets(topic: string): Promise<void> {
    const cause = `Topic "${topic}" may have been created again: it has no id, and Kafka no longer has offsets of group "${this.#group}" there`
    return this.#keep(1, `${cause}. If the topic was deleted, its unread records are lost. ${RESEND}`)
  }

  #keep(count: number, warning: string): Promise<void> {
    this.#reporting = this.#reporting
      .then(async () => {
        if (this.#session.signal.aborted) return
        const answer = await bounded(Promise.resolve(this.#store(count, warning)), REPORT_MS)
        if (answer.kind === 'timeout') throw new Error(`no answer within ${REPORT_MS} ms`)
      })
      .catch((error: unknown) =>
        this.#session.lose(`cannot store the report of deleted records: ${kafkaReason(error)}`),
      )
    return this.#reporting
  }
}
