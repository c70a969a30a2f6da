/**
 * Release without failure: a handler of this package leaves its job to another worker or to a person, and no failure is counted.
 *
 * @module
 */

import type { Release } from '../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { isError } from '../../shared/unknown-values.ts'

/** The handler and its worker may come from two copies of this package. */
const TAG = Symbol.for('effectively-once.given-back')

export class GivenBack extends Error {
  readonly release: Release

  constructor(state: 'processing' | 'parked', reason: string, message: string) {
    super(message)
    this.name = 'GivenBack'
    this.release = { state, reason, failed: false, dueInMs: state === 'parked' ? null : 0 }
    Object.defineProperty(inOwnWords(this), TAG, { value: true })
  }
}

export function isGivenBack(error: unknown): error is GivenBack {
  return isError(error) && TAG in error
}
