/**
 * Losses: records that Kafka has deleted before the group read them. Both clients go on with the oldest record, and at most log it.
 *
 * Compaction and transactions leave gaps too, so a gap counts only if the partition now begins after its start.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import type { Offsets } from './stalls.ts'

/** A topic with transactions has a gap in most batches, and each question opens a connection. */
const ASK_PAUSE_MS = 10_000

/** The offsets from `from` on, and before `to`. */
interface Gap {
  readonly from: number
  readonly to: number
}

export interface LossHost {
  readonly group: string
  readonly signal: AbortSignal
  /** Never rejects. Undefined without an answer. */
  ask(): Promise<readonly Offsets[] | undefined>
  report(count: number, warning: string): void
}

export class Losses {
  readonly #host: LossHost
  /** For each partition, the largest gap that is not checked yet. */
  readonly #gaps: Map<string, Gap> = new Map()
  #isChecking = false

  constructor(host: LossHost) {
    this.#host = host
  }

  /** Call it before the client reads the partitions, because kafkajs then resets their offsets. */
  async checkCommitted(): Promise<void> {
    for (const { part, offset, low } of (await this.#host.ask()) ?? []) {
      if (offset >= 0 && offset < low) this.#report(part, { from: offset, to: low })
    }
  }

  noteGap(part: string, from: number, to: number): void {
    const known = this.#gaps.get(part)
    if (known === undefined || to - from > known.to - known.from) this.#gaps.set(part, { from, to })
    if (!this.#isChecking) void this.#keepChecking()
  }

  async #keepChecking(): Promise<void> {
    const { signal } = this.#host
    this.#isChecking = true
    while (this.#gaps.size > 0 && !signal.aborted) {
      const gaps = new Map(this.#gaps)
      for (const { part, low } of (await this.#host.ask()) ?? []) {
        const gap = gaps.get(part)
        if (gap === undefined) continue
        if (this.#gaps.get(part) === gap) this.#gaps.delete(part)
        if (gap.from < low) this.#report(part, { from: gap.from, to: Math.min(gap.to, low) })
      }
      await pause(ASK_PAUSE_MS, signal)
    }
    this.#isChecking = false
  }

  #report(part: string, { from, to }: Gap): void {
    this.#host.report(
      to - from,
      `Kafka has deleted offsets ${from} to ${to - 1} of ${part} before group "${this.#host.group}" committed them. Send their messages again, and raise retention.ms or retention.bytes of the topic`,
    )
  }
}
