/**
 * What becomes of an operation whose attempt ends without an outcome: its state, when it is due, and whether a failure
 * is counted.
 *
 * @module
 */

import type { JobRecord, Release } from '../../../contracts/store/job/job-store.ts'
import { type PaidAttempts, paidReason } from '../../../shared/call-reasons.ts'
import { nameOfError, stored } from '../../../shared/error-name.ts'
import { hasReason, isFailover } from '../../../shared/error-subtype.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { MissingDeclaration } from '../../../shared/missing-declaration.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { compensatedFailureReason, finalFailureReason } from '../../../shared/rethrown-failure-reasons.ts'
import { backoffMs } from '../../../shared/waiting.ts'
import { Suspended } from '../../effect/suspended.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { afterOutage } from '../../lease/release-after-outage.ts'
import { isGivenBack } from '../../lease/release-without-failure.ts'
import { LeftToCaller } from '../../operation/unfinished-request-data.ts'
import type { LeaseSettings } from '../options.ts'
import { Waiting } from '../step/suspend-for-wait.ts'
import { TooManySteps } from '../step/too-many-steps.ts'
import { isUnstorableResult } from '../step/unstorable-result.ts'
import { countAfterFailure, countAfterProgress, excusedOf, WAIT_MAX_MS } from './failure-count.ts'
import { PutBack, Stopping } from './lease-release-errors.ts'
import { PAID_ATTEMPTS_MAX, pauseAfterPaid } from './paid-attempts.ts'

/** An operation that this process cannot decrypt is due again after this time, for a process that can. Milliseconds. */
const UNREADABLE_MS = 5_000

interface Releasing {
  readonly job: JobRecord | undefined
  readonly settings: LeaseSettings
  readonly reporter: Reporter
  readonly held: HeldLease
  readonly paid?: PaidAttempts | undefined
}

export function decideRetry(cause: unknown, releasing: Releasing): Release {
  if (cause instanceof Waiting) return cause.release
  // After a compensation even an outage parks the operation, because its next attempt could only end in the same way.
  const release = releasing.held.notes.compensatedFailure === undefined ? withoutFailure(cause, releasing) : undefined
  if (release === undefined) return withPaid(afterFailure(cause, releasing), releasing.paid)
  // The time that a person takes is no wait for a provider.
  const endsWait = release.dueInMs === null && excusedOf(releasing.job).waitedMs !== null
  return releasing.held.notes.hasAdvanced || endsWait
    ? { ...release, count: countAfterProgress(releasing.job) }
    : release
}

/** The release that would park the operation only because of `failuresMax`; undefined after any other end. */
export function releaseOfLastFailure(cause: unknown, releasing: Releasing): Release | undefined {
  if (isHopeless(cause) || isRethrown(releasing.held)) return undefined
  const release = decideRetry(cause, releasing)
  const failures = release.failed ? (release.count?.failures ?? 0) : 0
  return release.state === 'parked' && failures >= releasing.settings.failuresMax ? release : undefined
}

function isHopeless(cause: unknown): boolean {
  return cause instanceof TooManySteps || isUnstorableResult(cause)
}

function isRethrown({ notes }: HeldLease): boolean {
  return (notes.finalFailure ?? notes.compensatedFailure) !== undefined
}

function withoutFailure(cause: unknown, { job, settings, reporter }: Releasing): Release | undefined {
  if (isFailover(cause)) return afterOutage('REPLICA_REFUSED')
  if (hasReason(cause, 'killed')) return afterOutage('STORE_UNAVAILABLE')
  if (isGivenBack(cause)) return cause.release
  if (cause instanceof Stopping) return { state: 'processing', dueInMs: 0, failed: false, reason: cause.reason }
  if (cause instanceof PutBack) return { state: 'processing', dueInMs: 0, failed: false, reason: 'put back' }
  if (cause instanceof Suspended && cause.state === 'unknown') {
    return { state: 'unknown', dueInMs: cause.dueInMs, failed: false, reason: stored(cause.reason) }
  }
  if (isOnceError(cause, 'SECRET_MISSING')) {
    // Not a failure of the operation: another process has the key, or will have it when the deploy is over.
    if (job?.kind) reporter.report('secret-missing', `job ${job.kind}: ${cause.message}`, job.kind)
    return { state: 'processing', dueInMs: UNREADABLE_MS, failed: false, reason: cause.code }
  }
  if (settings.finishes === true && (cause instanceof LeftToCaller || isOnceError(cause, 'STEP_CHANGED'))) {
    // Another attempt would end the same way, and parking would lock the caller out.
    return { state: 'processing', dueInMs: null, failed: false, reason: nameOfError(cause) }
  }
  return undefined
}

/** It also parks a finishing job, because the caller's own handler would make the same call. */
function withPaid(release: Release, paid: PaidAttempts | undefined): Release {
  if (paid === undefined) return release
  const reason = paidReason(paid, PAID_ATTEMPTS_MAX)
  if (paid.count >= PAID_ATTEMPTS_MAX) return { ...release, state: 'parked', dueInMs: null, reason }
  const { dueInMs } = release
  return { ...release, dueInMs: dueInMs === null ? null : Math.max(dueInMs, pauseAfterPaid(paid)), reason }
}

function reasonOf(cause: unknown, { notes: { finalFailure, compensatedFailure } }: HeldLease): string {
  if (compensatedFailure !== undefined) return stored(compensatedFailureReason(compensatedFailure))
  if (finalFailure !== undefined) return stored(finalFailureReason(finalFailure))
  if (cause instanceof MissingDeclaration) return stored(cause.message)
  return cause instanceof Suspended ? stored(cause.reason) : nameOfError(cause)
}

function afterFailure(cause: unknown, { job, settings, held }: Releasing): Release {
  const isOutage = cause instanceof Suspended && cause.isOutage && settings.countsWaits !== true
  const isOverdue = isOutage && !held.notes.hasAdvanced && (excusedOf(job).waitedMs ?? 0) >= WAIT_MAX_MS
  const count = countAfterFailure(
    job,
    held.notes.hasAdvanced,
    isOutage && !isOverdue,
    performance.now() - held.startedMs,
  )
  const { failures, excused } = count
  // A caller may have been away for those hours, and parking would lock it out.
  const isWorker = held.pausesMax !== undefined
  const reason = reasonOf(cause, held)
  // The deploy that adds the declaration should need no redrive.
  const isExhausted = failures >= settings.failuresMax && !(cause instanceof MissingDeclaration)
  if (isExhausted || isRethrown(held) || ((isOverdue || isHopeless(cause)) && isWorker)) {
    // The failures of a finishing job must not lock out the caller, whose own handler may work.
    return { state: settings.finishes === true ? 'processing' : 'parked', dueInMs: null, failed: true, reason, count }
  }
  // A refused request starts no finishing job. A refused retry does not cancel one.
  if (cause instanceof LeftToCaller && (job?.dueInMs ?? null) === null) {
    return { state: 'processing', dueInMs: null, failed: true, reason, count }
  }
  const wait = backoffMs(failures + (excused.waitedMs ? excused.attempts : 0), settings.backoff)
  const dueInMs = cause instanceof Suspended ? Math.max(cause.dueInMs ?? 0, wait) : wait
  return { state: 'processing', dueInMs, failed: true, reason, count }
}
