/**
 * Pause and limit: the calls of a running job obey the pause of its kind, and pass a provider's `Retry-After` on to its limit.
 *
 * @module
 */

import type { KindControls } from '../../../contracts/store/job/limits.ts'
import type { OperationIdentity } from '../../../contracts/store/operation/operation-store.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { CallGate } from '../../lease/pause-and-limit-interface.ts'
import { GivenBack } from '../../lease/release-without-failure.ts'
import { controlOfLimit, type KindLimit } from '../kind-options/limit.ts'
import { turnMs } from '../kind-options/rate.ts'

/** One response must not stop all other jobs for hours. Its own job waits for the whole time. */
const HOLD_MAX_MS = 300_000
export const PAUSED_RETRY_MS = 1_000

export class KindPaused extends GivenBack {
  constructor() {
    super('processing', 'paused', 'the kind is paused, so its job starts no call')
    this.name = 'KindPaused'
  }
}

/** The error for the caller of `kind.run`. */
export function pausedError(kind: string | null): OnceError {
  return new OnceError('OPERATION_IN_PROGRESS', `The kind "${kind}" is paused, and its job waits`, {
    hint: 'After once.admin.resume, a worker or a retry with the same key continues the job.',
    retryAfterMs: PAUSED_RETRY_MS,
  })
}

export class KindGate implements CallGate {
  readonly kind: string
  readonly #controls: KindControls
  readonly #limit: KindLimit | undefined
  readonly #job: OperationIdentity

  constructor(controls: KindControls, kind: string, limit: KindLimit | undefined, job: OperationIdentity) {
    this.kind = kind
    this.#controls = controls
    this.#limit = limit
    this.#job = job
  }

  isPaused(claimedMs?: number): Promise<boolean> {
    return this.#controls.isPaused(this.kind, claimedMs)
  }

  get everyMs(): number {
    return this.#limit === undefined ? 0 : turnMs(this.#limit)
  }

  async takeTurn(): Promise<void> {
    if (this.#limit === undefined || this.everyMs === 0) return
    // The job's next write reports a store that is away.
    await this.#controls.postpone(controlOfLimit(this.kind, this.#limit), this.everyMs).catch(() => {})
  }

  paused(): Error {
    return new KindPaused()
  }

  async holdBack(forMs: number, call: string, isOfOneScope: boolean): Promise<void> {
    const limit = this.#limit
    const holds = limit?.retryAfterHolds
    if (limit === undefined || (holds === 'kind' && isOfOneScope)) return
    // A colon comes before the status, and before the number of a round.
    if (limit.otherCalls?.some((name) => `${call}:`.startsWith(`${name}:`)) === true) return
    const { id, scope } = this.#job
    const cause = { id, call, ...(holds === 'scope' && { scope }) }
    // The job's next write reports a store that is away, and the next throttled job sets the hold.
    await this.#controls.holdBack(controlOfLimit(this.kind, limit), Math.min(forMs, HOLD_MAX_MS), cause).catch(() => {})
  }
}
