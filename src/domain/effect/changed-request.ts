/**
 * Changed request: the code now has another request for a call than the one that is stored, as after a deploy.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job.ts'
import { hash } from '../../shared/crypto.ts'
import { OnceError } from '../../shared/errors.ts'

interface Request {
  readonly request: string
  readonly requestHash: string
}

/**
 * The request with which a call continues. An operation must not go forward after a change, because it could book a new amount
 * against the old charge. A rejected one has to reach its refunds, and settles an open call with the stored request. (I10)
 *
 * @throws {OnceError} STEP_CHANGED.
 */
export function requestToContinue(stored: StepRecord | undefined, present: Request, isRejected: boolean): Request {
  if (stored?.effect === undefined || stored.effect.requestHash === present.requestHash) return present
  const { name, state, effect } = stored
  if (isRejected && hash('sha256', effect.request, 'hex') === effect.requestHash) return effect
  // Its request was erased with the answer, and it is never sent again.
  if (isRejected && (state === 'done' || state === 'refused')) return present
  throw new OnceError('STEP_CHANGED', `Effect "${name}" was started with another request`)
}
