/**
 * Rules of a cancel (../job/cancel.ts): its flag in the version, and its answers.
 *
 * @module
 */

import type { CancelAnswer } from '../job/cancel.ts'

export function isCancelled(job: { readonly version: number } | undefined): boolean {
  return job !== undefined && job.version < 0
}

/** The answer for an operation that is cancelled and has no outcome yet. */
export function whileCancelling({ kind }: { readonly kind: string | null }): CancelAnswer {
  return kind === null ? 'needsRetry' : 'cancelling'
}

/** The answer for all runs of a key. */
export function answerOfRuns(answers: readonly string[]): CancelAnswer {
  const byRank = ['busy', 'cancelling', 'needsRetry', 'cancelled', 'decided'] as const
  return byRank.find((answer) => answers.includes(answer)) ?? 'notFound'
}

/** For people and their programs: the plain version, and the cancel flag as a member of its own. */
export function withCancelFlag<T extends { readonly version?: number | undefined }>(
  job: T,
): T & { readonly cancelled?: true } {
  return job.version !== undefined && job.version < 0 ? { ...job, version: -job.version, cancelled: true } : job
}
