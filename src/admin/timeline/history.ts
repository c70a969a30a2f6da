/**
 * History: the attempts at one operation and the acts on it, in words.
 *
 * @module
 */

import type { AuditEntry } from '../../contracts/store/admin/inspector.ts'
import type { JobEvent } from '../../contracts/store/job/job-event.ts'
import { wasGivenBack } from '../../domain/job/owner/detect-takeover.ts'
import { waitIn } from '../../domain/job/step/suspend-for-wait.ts'
import { EXPIRED } from '../../domain/operation/expired/permit.ts'
import { ATTEMPT_ENDS, placeIn, withPlace } from '../../domain/stored/failure-text.ts'
import { OTHER_SECRET, OTHER_TYPE, SHARED_ID } from '../../domain/stored/parked-webhook-reasons.ts'
import { withWait } from '../../domain/stored/wait-names.ts'
import { actSentence } from '../audit/sentence.ts'
import { placedEvent } from '../failure-source-lines.ts'
import { reasonText } from '../operation-advice.ts'
import type { TimelineEntry } from './entry.ts'
import { entryOf, type LinkedOperation } from './linked-operation.ts'
import { isBeforeRestore } from './restore.ts'

/** A timeline has at most this many entries of each history and each audit, the newest. */
export const HISTORY_MAX = 100
/** An act writes the history and the audit in one transaction. */
const SAME_ACT_MS = 5_000

/** The audit's names for the acts that the history has too. */
const AUDITED: Partial<Record<JobEvent['event'], RegExp>> = {
  resolved: /\.(resolve|signal)$/,
  redriven: /\.(redrive|finish)$/,
  cancelled: /\.cancel$/,
  undone: /\.undo$/,
  unaccounted: /\.unaccounted$/,
}

/** The reasons for parking that are no failure of an attempt. */
const NOT_FAILED: readonly unknown[] = ['claims', EXPIRED, SHARED_ID, OTHER_SECRET, OTHER_TYPE]

const PROOFS: Readonly<Record<string, string>> = {
  done: 'has taken effect',
  refused: 'was refused',
  notApplied: 'was not applied',
  succeeded: 'has succeeded',
  rejected: 'is rejected',
}

export function historyEntries(operation: LinkedOperation): TimelineEntry[] {
  const { history, job, noun } = operation
  const acts = new Set(operation.audit.slice(-HISTORY_MAX))
  const entries = history.slice(-HISTORY_MAX).map((happened) => {
    const { atMs, event } = happened
    const act = [...acts].find(
      (one) => AUDITED[event]?.test(one.act) === true && Math.abs((one.atMs ?? atMs) - atMs) < SAME_ACT_MS,
    )
    if (act === undefined) return entryOf(operation, ...told(operation, happened), { atMs, ...failureOf(happened) })
    acts.delete(act)
    const [code, text] = told(operation, happened, act)
    return entryOf(operation, code, `${text}. ${by(act)}`, { atMs, part: 'act' })
  })
  for (const act of acts) {
    const effect = act.subject.slice(operation.id.length + 1)
    const subject = effect === '' ? noun : `the call ${effect}`
    const text = `about ${subject}: ${actSentence(act).replace(/\.$/, '')}`
    entries.push(entryOf(operation, 'audited', text, { atMs: act.atMs, part: 'act' }))
  }
  const isLeaseOver = job?.state === 'processing' && job.fence > 0n && job.leaseLeftMs === null
  if (isLeaseOver && !wasGivenBack(history, job.fence) && !isBeforeRestore(operation, job.fence)) {
    entries.push(
      entryOf(operation, 'crashed', `the process that ran ${noun} has crashed or stalled: its lease is over`),
    )
  }
  return entries
}

function failureOf({ event, detail, fence }: JobEvent): Pick<TimelineEntry, 'isFailure' | 'place'> {
  const isFailure = event === 'failed' || (event === 'parked' && fence > 0n && !NOT_FAILED.includes(detail))
  const place = ATTEMPT_ENDS.includes(event) ? placeIn(detail) : undefined
  return { ...(isFailure && { isFailure }), ...(place !== undefined && { place }) }
}

function told(operation: LinkedOperation, happened: JobEvent, act?: AuditEntry): [event: string, text: string] {
  const { noun, history } = operation
  const { event, detail, fence, place } = placedEvent(happened, undefined)
  const why = detail === null ? '' : ` (${withPlace(reasonText(detail), place)})`
  const wait = event === 'released' ? waitIn(detail) : undefined
  if (wait !== undefined)
    return ['waiting', `${noun} ${wait.words} until ${new Date(happened.atMs + wait.ms).toISOString()}`]
  // As `op.attempt`, the count begins again after a wait.
  const waited = history.findLast(
    (one) => one.fence < fence && one.event === 'released' && waitIn(one.detail) !== undefined,
  )
  const attempt = fence - (waited?.fence ?? 0n)
  switch (event) {
    case 'takenOver':
      if (waited !== undefined && attempt === 1n) return ['continued', `${noun} continued after its wait`]
      if (isBeforeRestore(operation, fence - 1n) && !isBeforeRestore(operation, fence))
        return ['continued', `${noun} continued after the restore`]
      // MongoDB drops the oldest entries, which would show how the attempt before has ended.
      return wasGivenBack(history, fence - 1n) || (happened === history[0] && fence > 2n)
        ? ['retried', `attempt ${attempt} of ${noun} began`]
        : ['crashed', `the process that ran ${noun} had crashed or stalled. Attempt ${attempt} took over`]
    case 'failed':
      return [event, `attempt ${attempt} of ${noun} failed${why}`]
    case 'released':
      return [event, `attempt ${attempt} of ${noun} ended early, without a failure${why}`]
    case 'unknown':
      return ['inDoubt', `attempt ${attempt} of ${noun} ended without knowing the result of a call${why}`]
    case 'parked':
      return [event, `${noun} was parked${detail === 'claims' ? ', because its process has crashed too often' : why}`]
    case 'replaced':
      return [event, detail === null ? `a later start gave ${noun} a new payload` : `${noun} was replaced${why}`]
    case 'cancelled':
      return [event, `${noun} was cancelled`]
    case 'redriven':
      return act?.act === 'operation.finish'
        ? ['handedOver', `${noun} was handed to a job that finishes it`]
        : [event, `${noun} was redriven`]
    case 'undone':
      return [event, `an act on ${noun} was undone${why}`]
    case 'unaccounted':
      return [event, `${act === undefined ? '' : 'after a proof, '}a call of ${noun} was listed as unaccounted${why}`]
    case 'resolved': {
      const signal = withWait(detail)?.wait.name
      if (signal !== undefined) return ['signalled', `${noun} got the signal "${signal}"`]
      const [, effect, proof = ''] = /^(?:(.*): )?(\w+)$/s.exec(detail ?? '') ?? []
      const subject = effect === undefined ? noun : `the call ${effect}`
      return [event, `${subject} was resolved${Object.hasOwn(PROOFS, proof) ? `: it ${PROOFS[proof]}` : ''}`]
    }
    default:
      return [event, `the history of ${noun} has ${String(event)}${why}`]
  }
}

function by({ actor, role, reason }: AuditEntry): string {
  return `By ${actor}${role === undefined ? '' : ` (role ${role})`}: ${reason.replace(/\.$/, '')}`
}
