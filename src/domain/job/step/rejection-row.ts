/**
 * Rejection row: the stored decision to reject an operation whose handler has called `op.onRejected`.
 *
 * To a store it is a memo, so every store can keep, encrypt and erase it. Its position separates the steps of the handler from
 * those of the compensation.
 *
 * @module
 */

import type { NewStep, StepRecord } from '../../../contracts/store/job/job-store.ts'
import { REJECTION_POSITION, REJECTION_STEP, REJECTION_VERSION } from '../../../contracts/store/job/step-formats.ts'
import { stored } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { IrreversibleOutcome } from '../../operation/irreversible-outcome.ts'
import type { EncodedOutcome } from '../../operation/outcome.ts'
import { Ending, type KeptResponse } from '../../operation/work-result.ts'

export { REJECTION_POSITION }

/** `declined` and `refused`: the handler did not catch a provider's refusal. */
export type RejectionCause = 'handler' | 'declined' | 'refused' | 'cancelled' | 'exhausted'

/** The circumstances of a rejection, which a replay could not tell. */
export interface Grounds {
  readonly cause: RejectionCause
  /** The steps that the handler had not waited for. */
  readonly late: readonly string[]
}

/** The beginning of the reason of an operation that has this row. */
export const COMPENSATING = 'compensating'

/** A rejection that is encoded already, so that the compensation cannot change it. */
export class Rejection extends Ending {
  readonly done: IrreversibleOutcome
  /** The names of the works, in the order of their registration. */
  readonly works: readonly string[]
  /** Absent if 0.3.0 stored it. */
  readonly grounds: Grounds | undefined

  constructor(
    done: IrreversibleOutcome,
    works: readonly string[],
    response: KeptResponse | undefined,
    grounds?: Grounds,
  ) {
    super('rejected', undefined, response)
    this.done = done
    this.works = works
    this.grounds = grounds
  }
}

interface Content extends EncodedOutcome {
  readonly works: readonly string[]
  readonly grounds?: Grounds | undefined
  /** The bytes are base64. */
  readonly response?: { readonly bytes: string; readonly retentionMs: number } | undefined
}

export function rejectionRow({ done, works, response, grounds }: Rejection): NewStep {
  const kept = response && { ...response, bytes: Buffer.from(response.bytes).toString('base64') }
  const result = JSON.stringify({ ...done.stored, works, response: kept, grounds } satisfies Content)
  const row = { type: 'memo', state: 'done', result, resultVersion: REJECTION_VERSION } as const
  return { name: REJECTION_STEP, position: REJECTION_POSITION, ...row }
}

/** @throws {OnceError} RESULT_UNAVAILABLE. */
export function storedRejection(rows: readonly StepRecord[]): Rejection | undefined {
  const row = rows.find(({ name }) => name === REJECTION_STEP)
  if (row === undefined) return undefined
  try {
    const { outcome, outcomeVersion, works, response, grounds } = JSON.parse(row.result ?? '') as Content
    const kept = response && { ...response, bytes: Buffer.from(response.bytes, 'base64') }
    const encoded = { outcome, outcomeVersion }
    return new Rejection({ stored: encoded, told: encoded }, [...works], kept, grounds)
  } catch {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored rejection cannot be read')
  }
}

/** Needs no key: names are never encrypted. */
export function isCompensating(rows: readonly StepRecord[]): boolean {
  return rows.some(({ name }) => name === REJECTION_STEP)
}

export function compensatingReason(reason: string | null): string {
  if (reason === null) return COMPENSATING
  return reason.startsWith(COMPENSATING) ? reason : stored(`${COMPENSATING}: ${reason}`)
}
