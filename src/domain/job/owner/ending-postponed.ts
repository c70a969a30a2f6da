/**
 * Ending postponed: the owner gives its operation back in place of an outcome, and no failure is counted.
 *
 * @module
 */

import type { Release } from '../../../contracts/store/job/job-store.ts'
import { OnceError } from '../../../shared/errors.ts'
import { GivenBack } from '../../lease/release-without-failure.ts'

export class EndingPostponed extends GivenBack {
  override readonly release: Release

  /** @param dueInMs - Null parks the operation. */
  constructor(reason: string, dueInMs: number | null) {
    const state = dueInMs === null ? 'parked' : 'processing'
    super(state, reason, reason)
    this.release = { state, reason, failed: false, dueInMs }
  }

  /** For the caller of `run` or of a route. */
  get forCaller(): OnceError {
    const { reason, dueInMs } = this.release
    if (dueInMs === null) return new OnceError('OPERATION_PARKED', `The operation is parked: ${reason}`)
    return new OnceError('OPERATION_IN_PROGRESS', `The operation continues: ${reason}`, { retryAfterMs: dueInMs })
  }
}
