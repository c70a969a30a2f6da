/**
 * Next step: what happens to one operation from now on, and when.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job/job-store.ts'
import { LOOKS_PROVEN } from '../../contracts/store/job/step-formats.ts'
import { isCancelled } from '../../domain/stored/cancel-flag.ts'
import { age } from '../age-text.ts'
import { awaitsCheck } from '../evidence/call-evidence.ts'
import { listedText } from '../inspection/unaccounted-calls.ts'
import {
  type Advice,
  act,
  BOUNDED_CALL_STEP,
  CANCELLED_STEP,
  COMPENSATED_FAILURE_STEP,
  callerStep,
  changedStep,
  expiredStep,
  finalStepAdvice,
  hasCompensatedFailure,
  hasOtherCode,
  isKept,
  isParkedByCall,
  isParkedByRefusal,
  isSecondRefund,
  needsCaller,
  REFUSED_CALL_STEP,
  redriveStep,
  refusedStep,
  resolveStep,
  secondRefundStep,
} from '../operation-advice.ts'
import { heldSteps, isHeldEvent } from '../parked-webhook-advice.ts'
import { openWait, pauseText, type Why, waitText, whyText } from '../waiting-job-advice.ts'
import { nameInCommand, resumeOf } from './commands.ts'
import type { TimelineEntry } from './entry.ts'
import { entryOf, type LinkedOperation, nounWithId } from './linked-operation.ts'

type Next = readonly [event: string, advice: Advice, more?: Partial<TimelineEntry>]

/** @param isAlone - The timeline has no other operation, so advice need not name this one. */
export function nextOf(operation: LinkedOperation, why: Why | undefined, isAlone: boolean): TimelineEntry[] {
  const { job, noun } = operation
  const named = (text: string) => (isAlone || text.includes(noun) ? text : `about ${nounWithId(operation)}: ${text}`)
  const cancelled: Next[] = isCancelled(job) ? [['compensates', CANCELLED_STEP]] : []
  return [
    ...cancelled,
    ...(job === undefined ? accountStep(operation) : [...steps(operation, job, why), ...pauseStep(noun, job, why)]),
    ...undoStep(operation),
  ].map(([event, [text, ...commands], more]) =>
    entryOf(operation, event, named(text), { ...more, ...(commands.length > 0 && { commands }) }),
  )
}

function steps(operation: LinkedOperation, job: JobRecord, why: Why | undefined): Next[] {
  const { id, steps, noun } = operation
  const { nowMs } = operation.lineage
  const { leaseLeftMs, dueInMs } = job
  if (leaseLeftMs !== null) {
    const text = `a process is working on ${noun}. If that process has died, its lease ends in ${age(leaseLeftMs)}`
    return [['leaseEnds', [text], { atMs: Math.round(nowMs + leaseLeftMs) }]]
  }
  const wait = openWait(job)
  if (wait !== undefined) {
    const [text, more] = [
      `${noun} ${waitText(wait, dueInMs, job.reason)}`,
      { name: wait.name, atMs: Math.round(nowMs + (dueInMs ?? 0)) },
    ]
    if (wait.for === 'time') return [[wait.looks === true ? 'looksAgain' : 'sleeps', [text], more]]
    const command = act(`signal ${id} ${nameInCommand(wait.name)} --value JSON`)
    return [['awaitsSignal', [`${text}. If that signal was lost, send it`, command], more]]
  }
  if (isHeldEvent(job)) return heldSteps([job.reason], id).map((advice) => ['needsRedrive', advice])
  if (isSecondRefund(job)) return [['needsCare', secondRefundStep(id)]]
  if (isKept(job)) return [['needsCheck', expiredStep(id)]]
  const next = steps
    .filter((step) => !awaitsCheck(step))
    .filter(
      ({ state, effect }) =>
        state === 'unknown' || (state === 'intended' && dueInMs === null && effect?.looks !== LOOKS_PROVEN),
    )
    .map(
      ({ name, effect }): Next => [
        'needsProof',
        resolveStep(id, nameInCommand(name)),
        { part: 'call', name, providerKey: effect?.providerKey },
      ],
    )
  if (job.state === 'parked') {
    const [, ...commands] = redriveStep(id)
    next.push([
      'needsRedrive',
      [`${nounWithId(operation)} is parked. Fix the cause, then let it continue`, ...commands],
    ])
  }
  if (job.state === 'parked' && isParkedByRefusal(job)) next.push(['needsCare', REFUSED_CALL_STEP])
  if (isParkedByCall(job)) next.push(['needsCare', BOUNDED_CALL_STEP])
  if (dueInMs === null && hasCompensatedFailure(job)) next.push(['needsCare', COMPENSATED_FAILURE_STEP])
  for (const advice of finalStepAdvice([job.reason])) next.push(['needsCare', advice])
  if (hasOtherCode(job)) next.push(['hasOtherCode', changedStep(id)])
  if (needsCaller(job)) next.push(['needsCaller', callerStep([job], id)])
  if (why !== undefined && dueInMs === 0) next.push(dueStep(noun, why, nowMs))
  else if (dueInMs !== null) {
    const text = why?.cause === 'paused' ? `${noun} is due` : `a worker can continue ${noun}`
    next.push(['due', [`${text} in ${age(dueInMs)}`], { atMs: Math.round(nowMs + dueInMs) }])
  }
  return next
}

function dueStep(noun: string, why: Why, nowMs: number): Next {
  const reason = whyText(why)
  const text = `${noun} is due, ${reason.startsWith('waits') ? 'and' : 'but'} ${reason}`
  if (why.cause === 'paused') return ['paused', [text, resumeOf(why.pause)]]
  return ['due', [text], why.cause === 'retry-after' ? { atMs: Math.round(nowMs + (why.endsInMs ?? 0)) } : {}]
}

/** For a job that is not due yet. Its time or its signal alone would not let it continue. */
function pauseStep(noun: string, { dueInMs, leaseLeftMs }: JobRecord, why: Why | undefined): Next[] {
  if (why?.cause !== 'paused' || !dueInMs || leaseLeftMs !== null) return []
  return [['paused', [`${noun} cannot continue until its pause ends: ${pauseText(why.pause)}`, resumeOf(why.pause)]]]
}

function accountStep({ id, listed, refused }: LinkedOperation): Next[] {
  if (listed.length === 0) return refused === undefined ? [] : [['wasRefused', refusedStep(id)]]
  const text = `${listed.map(listedText).join('. ')}. Undo or accept what stays, then close the operation's entries`
  return [['needsAccount', [text, act(`account ${id}`)]]]
}

function undoStep({ id, audit, job, history }: LinkedOperation): Next[] {
  const last = audit.findLast(({ act }) => /\.(resolve|redrive|finish|cancel|signal|undo|unaccounted)$/.test(act))
  if (last === undefined || (job === undefined && last.act !== 'operation.resolve')) return []
  // `undo` is refused after a later attempt.
  if (history.findLast(({ event }) => /^(takenOver|resolved|redriven)$/.test(event))?.event === 'takenOver') return []
  const effect = last.subject.slice(id.length + 1)
  const undoings: Record<string, readonly [string, TimelineEntry['undo']]> = {
    'effect.resolve': [`resolve ${id} --effect ${nameInCommand(effect)}`, { resolve: { id, effect } }],
    'operation.resolve': [`resolve ${id}`, { resolve: { id } }],
    'operation.redrive': [`redrive ${id}`, { redrive: { id } }],
    'operation.finish': [`finish ${id}`, { finish: { id } }],
  }
  const [words, undo] = undoings[last.act] ?? []
  if (words === undefined) return []
  return [
    [
      'mayUndo',
      ['If the last act was a mistake, and no later work depends on it, undo it', act(`undo ${words}`)],
      { part: 'act', undo },
    ],
  ]
}
