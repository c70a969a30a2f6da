/**
 * Unsaved answer: the result of a call that its handler has, and the store does not have yet.
 *
 * The owner's next step, transaction or outcome carries it, if that begins in the same turn of the event loop. Otherwise it is saved alone.
 * Every other write and every call waits for it, so nothing that builds on it outlasts a crash.
 *
 * @module
 */

import type { CallAnswer } from '../../contracts/store/job/job-store.ts'
import { soon } from '../../shared/fake-timer-safe-waits.ts'

export class UnsavedAnswer {
  readonly answer: CallAnswer
  readonly #write: () => Promise<void>
  #saving: Promise<void> | undefined
  #isTaken = false

  /** @param write - Stores it alone. Rejects with the cause for which the operation must be given back. */
  constructor(answer: CallAnswer, write: () => Promise<void>) {
    this.answer = answer
    this.#write = write
    soon(() => {
      if (!this.#isTaken) this.save().catch(() => {})
    })
  }

  save(): Promise<void> {
    return (this.#saving ??= this.#write())
  }

  /** Whether the caller may carry it. Unless its write is then stored, the caller must call `save`. */
  take(): boolean {
    this.#isTaken = true
    return this.#saving === undefined
  }
}
