/**
 * Crash suspects: runs the messages that may have crashed a process, one by one. Each has its attempt counted before it runs. (I15)
 *
 * @module
 */

import { type Disposition, DUPLICATE } from '../fallback/disposition.ts'
import type { Fallback } from '../fallback/fallback.ts'
import type { Envelope } from '../message/envelope.ts'
import { isPartitionThrottled } from '../partition-throttled-error.ts'
import type { LocalQueue } from './local-queue.ts'

/** Redelivered messages in one look-up. */
const LOOKUP_MAX = 500

/** The dispatcher, which starts no other work while suspects run. */
interface SuspectHost<Tx> {
  readonly mayStart: () => boolean
  readonly claim: (envelope: Envelope) => ReturnType<Fallback<Tx>['claim']>
  /** Claims the next suspect in the store; undefined if there is none, or the store failed. */
  readonly claimStored: () => Promise<Envelope | undefined>
  readonly process: (envelope: Envelope) => Promise<void>
  readonly finish: (envelopes: readonly Envelope[], disposition: Disposition) => void
  readonly storeFailed: (error: unknown) => void
}

export class CrashSuspects<Tx> {
  /** A poll has seen due rows whose owner vanished. */
  inStore = false
  readonly #queue: LocalQueue
  readonly #fallback: Fallback<Tx>
  readonly #host: SuspectHost<Tx>
  #isRunning = false

  constructor(queue: LocalQueue, fallback: Fallback<Tx>, host: SuspectHost<Tx>) {
    this.#queue = queue
    this.#fallback = fallback
    this.#host = host
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Runs the suspects in memory, then those in the store. */
  async run(): Promise<void> {
    const { mayStart } = this.#host
    this.#isRunning = true
    try {
      while (this.#queue.hasSuspects && mayStart()) {
        await this.#settleDuplicates()
        for (let count = 0; count < LOOKUP_MAX && mayStart(); count += 1) {
          const envelope = this.#queue.takeSuspect()
          if (envelope === undefined) break
          await this.#runOne(envelope)
        }
      }
      while (this.inStore && mayStart()) {
        const envelope = await this.#host.claimStored()
        if (envelope === undefined) this.inStore = false
        else await this.#host.process(this.#queue.startSuspect(envelope))
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** Most redelivered messages have only lost their acknowledgement. One look-up finds many of those. */
  async #settleDuplicates(): Promise<void> {
    const suspects = this.#queue.peekSuspects(LOOKUP_MAX)
    if (suspects.length < 2) return
    try {
      const duplicates = await this.#fallback.findDuplicates(suspects)
      this.#queue.removeSuspects(duplicates)
      this.#host.finish(duplicates, DUPLICATE)
    } catch (error) {
      // The claim of each message looks for its mark again.
      if (!isPartitionThrottled(error)) this.#host.storeFailed(error)
    }
  }

  async #runOne(envelope: Envelope): Promise<void> {
    if (envelope.claim === undefined && envelope.refusal === undefined) {
      const answer = await this.#host.claim(envelope)
      if (answer.kind !== 'claimed') return this.#host.finish([envelope], answer)
      this.#queue.setClaim(envelope, answer.claim)
    }
    await this.#host.process(envelope)
  }
}
