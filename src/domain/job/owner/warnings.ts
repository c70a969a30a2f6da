/**
 * Warnings about jobs and operations of `once.run`. docs/reference/warnings.md lists their codes.
 *
 * @module
 */

import type { ClaimableKind, Release } from '../../../contracts/store/job/job-store.ts'
import { bareCallReason } from '../../../shared/call-reasons.ts'
import { commandOf, LIST } from '../../../shared/cli-command.ts'
import { causeOf } from '../../../shared/error-text.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { compensatedFailureIn, isFinalFailureReason } from '../../../shared/rethrown-failure-reasons.ts'
import { controlName } from '../../claim/limits.ts'
import { EffectRefused, isGivenUp, type RefusedEffect } from '../../effect/refused-error.ts'
import { Suspended } from '../../effect/suspended.ts'
import { isGivenBack } from '../../lease/release-without-failure.ts'
import { LeftToCaller } from '../../operation/unfinished-request-data.ts'
import { factsOf, named, type Subject } from '../../operation/warning-subject.ts'
import { statusAndCodes, thrownWords } from '../../provider/failure-text.ts'
import { TooManySteps } from '../step/too-many-steps.ts'
import { isUnstorableResult } from '../step/unstorable-result.ts'

const NOT_APPLIED =
  '--not-applied instead of --found allows a second call: use it only if the first did not happen and can no longer arrive'

/** Reports an operation that was given back and now waits for a person or a provider. Its caller does not learn what to do. */
export function reportWaiting(
  reporter: Reporter,
  subject: Subject,
  release: Release,
  cause: unknown,
  advice: string,
): void {
  const { state, failed, dueInMs } = release
  if (state === 'unknown' && cause instanceof Suspended) reportUnknown(reporter, subject, cause)
  const hasGivenUp = failed && dueInMs === null && !(cause instanceof LeftToCaller)
  if (state !== 'parked' && !hasGivenUp) return
  const isCompensated = compensatedFailureIn(release.reason) !== undefined
  if (isGivenBack(cause) || (isCompensated && state === 'parked')) {
    const why = isGivenBack(cause) ? cause.message : `${release.reason}, and has thrown that error again`
    const message = `${named(subject)} is parked, because ${why}. ${LIST} says what to check before a redrive`
    reporter.failed('job-parked', message, `${subject.kind} ${release.reason}`, factsOf(subject, cause))
    return
  }
  const why = isCompensated || isFinalFailureReason(release.reason) ? release.reason : whyStopped(cause, release)
  if (state === 'parked') reportParked(reporter, subject, why + advice, cause)
  else reportGivenUp(reporter, subject, why, cause)
}

function whyStopped(cause: unknown, { reason }: Release): string {
  if (isGivenUp(cause)) return `its handler has not caught this: ${cause.message}`
  if (bareCallReason(reason) !== undefined) return `${reason}, and the provider may have billed each attempt`
  if (isUnstorableResult(cause)) return `its result, or that of op.memo, cannot be stored: ${thrownWords(cause)}`
  if (cause instanceof EffectRefused) return refusalWords({ effect: cause.effect, ...cause.refusal })
  if (cause instanceof TooManySteps) return cause.message
  const limit = cause instanceof Suspended && cause.isOutage ? ' or waited 12 hours for its provider' : ''
  return `it failed too often (failuresMax)${limit}, last with: ${cause instanceof Suspended ? cause.message : thrownWords(cause)}`
}

function reportGivenUp(reporter: Reporter, job: Subject, why: string, error: unknown): void {
  const next = `A retry of the request can still finish it. Fix the cause, then run ${commandOf(`redrive ${job.id}`)}`
  reporter.failed(
    'finish-given-up',
    `${named(job)} has given up, because ${why}. ${next}`,
    job.kind ?? '',
    factsOf(job, error),
  )
}

export function reportFailed(
  reporter: Reporter,
  subject: Subject,
  { dueInMs, failed }: Release,
  cause: unknown,
  advice: string,
): void {
  // The effect has reported its provider.
  if (dueInMs === null || !failed || cause instanceof Suspended) return
  const why = thrownWords(cause)
  const next = 'Fix the cause; the job is tried again'
  reporter.failed(
    'job-failed',
    `${named(subject)} failed: ${why}${advice}. ${next}`,
    `${subject.kind} ${why}`,
    factsOf(subject, cause),
  )
}

export function reportExhausted(reporter: Reporter, subject: Subject, cause: unknown): void {
  const why = cause instanceof Suspended ? cause.message : thrownWords(cause)
  const message = `${named(subject)} gives up, because it failed too often (failuresMax), last with: ${why}. It is rejected after its compensation`
  reporter.failed('job-exhausted', message, `${subject.kind} ${why}`, factsOf(subject))
}

export function reportVoidCancel(reporter: Reporter, id: string): void {
  const message = `The cancel of operation ${id} is void, because its final step has taken effect. The operation goes on`
  reporter.report('cancel-void', message, id, { operationId: id })
}

export function reportCrashes(reporter: Reporter, job: Subject & { readonly claims: number }): void {
  reportParked(reporter, job, `its process crashed or lost its lease in ${job.claims} attempts (claimsMax)`)
}

function reportParked(reporter: Reporter, subject: Subject, why: string, error?: unknown): void {
  const next = `Fix the cause, then run ${commandOf(`redrive ${subject.id}`)}. ${LIST} shows all that are parked`
  reporter.failed(
    'job-parked',
    `${named(subject)} is parked, because ${why}. ${next}`,
    subject.kind ?? '',
    factsOf(subject, error),
  )
}

function reportUnknown(reporter: Reporter, subject: Subject, cause: Suspended): void {
  const { effect, message, dueInMs, isApplied } = cause
  const facts = { ...factsOf(subject, cause.cause), effect }
  const resolve = commandOf(`resolve ${subject.id} --effect ${effect} --found JSON`)
  const next = `look the call up at the provider (${LIST} shows its key) and run ${resolve}`
  if (dueInMs === null) {
    const other = isApplied ? '' : `. ${NOT_APPLIED}`
    reporter.failed(
      'effect-unknown',
      `${named(subject)} needs a person: ${message}. To continue, ${next}${other}`,
      effect,
      facts,
    )
    return
  }
  const when = subject.kind === null ? 'with the next retry' : `in ${Math.ceil(dueInMs / 1_000)} s`
  const waits = `${named(subject)} waits: ${message}. The provider is asked again ${when}`
  reporter.failed('effect-in-doubt', `${waits}. To continue sooner if it has happened, ${next}`, effect, facts)
}

/** Reports a job that ends as rejected while no caller reads its outcome. */
export function reportRefused(reporter: Reporter, job: string, refused: RefusedEffect): void {
  const { effect, status } = refused
  const cause = refusalWords(refused)
  const next = `Earlier steps stay unless op.onRejected undoes them. Correct the request, or catch EffectRefused if this is expected. ${LIST} shows how to run the job again`
  reporter.failed('effect-refused', `${job} ended as rejected: ${cause}. ${next}`, `${effect} ${status}`, { effect })
}

function refusalWords({ effect, status, codes }: RefusedEffect): string {
  return `the provider refused effect "${effect}" (${statusAndCodes(status, codes) || 'by classify'})`
}

export function reportLost(reporter: Reporter, subject: Subject, leaseMs: number): void {
  const cause = `lost its lease of ${leaseMs} ms: the event loop was blocked, the pool had no free connection, the database did not answer or was replaced, or a newer job replaced it`
  const next =
    'Unless it was replaced, it continues after its last stored step. If this repeats without an outage or a fail-over, raise leaseMs of once.define'
  reporter.failed('lease-lost', `${named(subject)} ${cause}. ${next}`, subject.kind ?? '', factsOf(subject))
}

/** @param step - The step that the handler started last. */
export function reportSlow(
  reporter: Reporter,
  subject: Subject,
  step: string | undefined,
  { warnAfterMs, timeoutMs }: { readonly warnAfterMs: number; readonly timeoutMs: number },
): void {
  const where = step === undefined ? 'before its first step' : `in or after step "${step}"`
  const cause = `has made no progress for ${warnAfterMs} ms, ${where}, and is aborted after ${timeoutMs} ms (timeoutMs)`
  const next = 'Check what its handler waits for, or raise its option warnAfterMs if this is normal'
  reporter.failed('job-slow', `${named(subject)} ${cause}. ${next}`, subject.kind ?? '', factsOf(subject))
}

/** A batch has failed, and no job of it failed alone. */
export function reportSplit(reporter: Reporter, kind: string, end: { kind: string; error?: unknown }): void {
  const why = end.kind === 'conflict' ? 'a conflict with another transaction' : causeOf(end.error)
  const cause = `A batch of "${kind}" was rolled back (${why}), but its jobs succeeded in smaller ones, which is slower`
  const next = 'If this repeats, lower batchMax, or write the rows of a batch in a fixed order'
  reporter.failed('batch-split', `${cause}. ${next}`, kind)
}

export function reportCostFailed(reporter: Reporter, kind: string, error: unknown): void {
  const cause = `limit.cost of "${kind}" failed (${thrownWords(error)}), so a job runs without its weight`
  reporter.failed('cost-failed', `${cause}. Make it accept the payloads of waiting jobs too`, kind, { kind, error })
}

export function reportUnclaimed(
  reporter: Reporter,
  kind: string,
  version: number,
  ours: readonly ClaimableKind[],
): void {
  const known = ours.filter((one) => one.kind === kind && one.version > 0).map((one) => one.version)
  const cure = known.some((one) => one > version)
    ? `Add earlier: { ${version}: handler } to its once.define`
    : 'Deploy a worker with that version'
  const next =
    known.length === 0
      ? 'Add the kind to kinds of once.worker, or start the worker that has it. once.work() takes every defined kind'
      : `This worker knows version ${known.join(' and ')}. ${cure}`
  const cause = `Jobs "${controlName(kind)}" of version ${version} are due, and no worker takes them`
  reporter.failed('job-unclaimed', `${cause}. ${next}`, `${kind} ${version}`, { kind: controlName(kind) })
}

export function reportStranded(reporter: Reporter, kind: string, version: number): void {
  const cause = `Jobs "${kind}" of version ${version} wait for a later time, and this worker lacks that version`
  const next = 'Unless another worker has it, they can neither continue nor be compensated. Deploy a handler for it'
  reporter.report('job-stranded', `${cause}. ${next}`, `${kind} ${version}`, { kind })
}

export function reportOutcomeLost(reporter: Reporter, id: string): void {
  const cause = `The caller of operation ${id} got its response, but the database did not store it`
  const next = `A retry continues after the last stored step; ${LIST} shows it`
  reporter.failed('outcome-not-stored', `${cause}. ${next}`, '', { operationId: id })
}
