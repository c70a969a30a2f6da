/**
 * Uncompensated steps: the calls that a rejected operation leaves behind. (I17)
 *
 * An owner judges its steps (src/domain/job/owner/uncompensated-steps.ts), and stores the verdicts before the outcome. The store lists the left
 * ones as unaccounted, in the commit of the outcome, and keeps the payload that names their order.
 *
 * @module
 */

import type { LeftCause, UnaccountedEffect } from './unaccounted-calls.ts'

/** `settled`: the step was compensated, or may stay. */
export type CompensationVerdict = 'settled' | LeftCause

/** By the name of the step. */
export type CompensationVerdicts = ReadonlyMap<string, CompensationVerdict>

/** An operation with left steps. Payload and facts may be encrypted. */
export interface LeftOperation {
  readonly id: string
  readonly scope: string
  readonly kind: string | null
  readonly payload: string | null
  /** A success leaves only signals and open payments. */
  readonly hasSucceeded: boolean
  /** All its calls that took effect, in their order. */
  readonly calls: readonly { readonly name: string; readonly facts: string | null }[]
}

export type ListedReference = { readonly id: string } | { readonly providerKey: string }

export interface LeftSteps<Lease> {
  judge(lease: Lease, verdicts: CompensationVerdicts): Promise<'stored' | 'fenced' | 'unresolved'>
  /** As `unaccounted`, for one operation or key. */
  listed(reference: ListedReference): Promise<readonly UnaccountedEffect[]>
  /** Those of these operations that have a left step in the list, also after their retention. */
  operations(ids: readonly string[]): Promise<readonly LeftOperation[]>
}
