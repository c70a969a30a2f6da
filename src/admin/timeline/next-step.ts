/**
 * Next step: what happens to one operation from now on, and when.
 *
 * @module
 */

import { type JobRecord, LOOKS_PROVEN } from '../../contracts/store/job/job-store.ts'
import { isCancelled } from '../../contracts/store/rules/cancel.ts'
import { isAmong, type Pause } from '../../domain/standstill/pauses.ts'
import { age } from '../age-text.ts'
import { awaitsCheck } from '../evidence/call-evidence.ts'
import { listedText } from '../inspection/unaccounted-calls.ts'
import {
  type Advice,
  act,
  CANCELLED_STEP,
  callerStep,
  changedStep,
  expiredStep,
  hasOtherCode,
  isKept,
  isParkedByRefusal,
  needsCaller,
  REFUSED_CALL_STEP,
  redriveStep,
  refusedStep,
  resolveStep,
} from '../operation-advice.ts'
import { heldSteps, isHeldEvent } from '../parked-webhook-advice.ts'
import { openWait, waitText } from '../waiting-job-advice.ts'
import type { TimelineEntry } from './entry.ts'
import { entryOf, type LinkedOperation } from './linked-operation.ts'

type Next = readonly [event: string, advice: Advice, more?: Partial<TimelineEntry>]

/** A placeholder, unless the name means the same in every shell. */
const nameInCommand = (name: string) => (/^[a-z][\w.:-]*$/i.test(name) ? name : 'NAME')

export function nextOf(operation: LinkedOperation, pauses: readonly Pause[]): TimelineEntry[] {
  const { job } = operation
  const cancelled: Next[] = isCancelled(job) ? [['compensates', CANCELLED_STEP]] : []
  return [
    ...cancelled,
    ...(job === undefined ? accountStep(operation) : steps(operation, job, pauses)),
    ...undoStep(operation),
  ].map(([event, [text, ...commands], more]) =>
    entryOf(operation, event, text, { ...more, ...(commands.length > 0 && { commands }) }),
  )
}

function steps(
  { id, steps, noun, lineage: { nowMs } }: LinkedOperation,
  job: JobRecord,
  pauses: readonly Pause[],
): Next[] {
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
  if (job.state === 'parked') next.push(['needsRedrive', redriveStep(id)])
  if (job.state === 'parked' && isParkedByRefusal(job)) next.push(['needsCare', REFUSED_CALL_STEP])
  if (hasOtherCode(job)) next.push(['hasOtherCode', changedStep(id)])
  if (needsCaller(job)) next.push(['needsCaller', callerStep([job], id)])
  const pause = pauses.find((one) => isAmong([one], { part: 'kind', name: job.kind ?? '' }))
  if (dueInMs === 0 && pause !== undefined) {
    const text = `${noun} is due, but its kind has been paused for ${age(pause.ageMs)}`
    next.push(['paused', [text, act(`resume --kind ${nameInCommand(pause.name)}`)]])
  } else if (dueInMs === 0) next.push(['due', [`${noun} is due, and waits for a worker with its kind and version`]])
  else if (dueInMs !== null) {
    next.push(['due', [`a worker can continue ${noun} in ${age(dueInMs)}`], { atMs: Math.round(nowMs + dueInMs) }])
  }
  return next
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
