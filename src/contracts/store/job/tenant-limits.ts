/**
 * Store contract: the numbers of single scopes under `limit.perScope`, and the last turn of each scope that has a rate.
 *
 * The two are stored apart, so that a claim never waits for a transaction that sets a limit. Each claim reads both, so a change also
 * holds for jobs that wait already. The rules are in ../../../domain/claim/tenant-rates.ts.
 *
 * @module
 */

import type { PurgeBatch } from '../purge.ts'

/** A number that is missing is that of the claim. */
export interface TenantLimit {
  readonly concurrency?: number | undefined
  /** The time between two turns; above 0. */
  readonly everyMs?: number | undefined
}

export interface TenantLimits<Tx> {
  /** Replaces both numbers. Without any, it removes the limit. */
  set(kind: string, scope: string, limit: TenantLimit, tx?: Tx): Promise<void>
  /** Removes the limits and turns of the scopes whose JSON text begins so. Returns whether there are any. */
  erase(scopeStart: string, dryRun: boolean): Promise<boolean>
  /** Removes turns that were taken more than `graceMs` ago, and returns their count. */
  purge(batch: PurgeBatch): Promise<number>
}
