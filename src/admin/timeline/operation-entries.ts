/**
 * Operation entries: the timeline of one operation, from its start to its outcome.
 *
 * @module
 */

import type { StepLineage } from '../../contracts/store/admin/lineage.ts'
import type { StepRecord, StoredEffect } from '../../contracts/store/job/job-store.ts'
import { RESTORED_STEP } from '../../contracts/store/job/lost-window.ts'
import { ROUND_VERSION } from '../../contracts/store/job/signal.ts'
import { ENCRYPTED, LOOKS_PROVEN, REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'
import { isSignal } from '../../domain/job/step/signal-value-and-answers.ts'
import { endedWithoutAnswer, isRefusedResult } from '../../domain/stored/call-doubt.ts'
import { EXHAUSTED_MARK, PASSED_MARK } from '../../domain/stored/marks.ts'
import { isRunOf, mayBeLaterRun } from '../../domain/stored/runs-per-key.ts'
import { isEndOfWait, withWait } from '../../domain/stored/wait-names.ts'
import type { StoredLink } from '../stored-links.ts'
import type { TimelineEntry } from './entry.ts'
import { historyEntries } from './history.ts'
import { entryOf, isOfBatch, type LinkedOperation } from './linked-operation.ts'
import { isStartedBy, type LinkedRecords } from './linked-records.ts'
import { doubtOf } from './restore.ts'

/** `placeMs` sorts it, also if its time is not stored. */
export type Placed = readonly [placeMs: number, entry: TimelineEntry]

export function operationEntries(operation: LinkedOperation, records: LinkedRecords): Placed[] {
  const start = startOf(operation, records)
  const startMs = start.atMs ?? 0
  const placed = (entry: TimelineEntry, otherwiseMs = startMs): Placed => [entry.atMs ?? otherwiseMs, entry]
  const claims = operation.history.filter(({ event }) => event === 'takenOver')
  // Times have whole milliseconds, and a step comes after the claim of the same one.
  const afterClaim = ([ms, entry]: Placed): Placed => [claims.some(({ atMs }) => atMs === ms) ? ms + 0.5 : ms, entry]
  const times = new Map(operation.lineage.steps.map((step) => [step.name, step]))
  const entries = [placed(start)]
  let lastMs = startMs
  for (const step of operation.steps) {
    const { createdAtMs = lastMs, lastAttemptAtMs = createdAtMs } = times.get(step.name) ?? {}
    // An answer has no time of its own, and may have been found by a later attempt.
    const claimMs = claims.find(({ fence }) => fence === step.fence)?.atMs
    const stepMs = Math.max(lastAttemptAtMs, claimMs ?? 0)
    if (!isEndOfWait(step)) lastMs = stepMs
    for (const entry of stepEntries(operation, step, times.get(step.name)))
      entries.push(afterClaim(placed(entry, stepMs)))
  }
  entries.push(
    ...operation.links
      .flatMap((link) => linkEntries(operation, link, records))
      .map((entry) => afterClaim(placed(entry))),
  )
  const history = historyEntries(operation)
  const endMs = history.reduce((ms, { atMs = 0 }) => Math.max(ms, atMs), lastMs)
  entries.push(...history.map((entry) => placed(entry, endMs)))
  if (operation.job === undefined && operation.lineage.isLeased) {
    const own = entries.filter(([, { event }]) => event !== 'audited').map(([placeMs]) => placeMs)
    entries.push(
      placed(entryOf(operation, operation.state, `${operation.noun} ${ENDS[operation.state]}`), Math.max(...own) + 0.1),
    )
  }
  return entries
}

const ENDS: Partial<Record<LinkedOperation['state'], string>> = { succeeded: 'succeeded', rejected: 'was rejected' }

function startOf(operation: LinkedOperation, { operations }: LinkedRecords): TimelineEntry {
  const { id, noun, state, part, lineage } = operation
  const { createdAtMs: atMs, startedBy = '' } = lineage
  const withId = noun.includes(id) ? '' : `, with the id ${id}`
  if (!lineage.isLeased) return entryOf(operation, state, `${noun} ${ENDS[state]}${withId}`, { atMs })
  if (part !== 'job') return entryOf(operation, 'started', `${noun} began${withId}`, { atMs })
  const linkOf = (one: LinkedOperation | undefined) => one?.links.find((link) => isRunOf(id, link.id))
  // `startedBy` names only the first job of a batch.
  const starter =
    operations.get(startedBy) ??
    [...operations.values()].find(
      (one) => isOfBatch(one) && linkOf(one) !== undefined && isStartedBy(operation, one.id),
    )
  // A job exists from the commit of its starter, whose record is written after it.
  const linkMs = linkOf(starter)?.atMs
  const text = `${startText(operation, starter, operations)}${withId}`
  return entryOf(operation, 'started', text, { atMs: atMs && Math.max(atMs, linkMs ?? 0) })
}

function startText(
  job: LinkedOperation,
  starter: LinkedOperation | undefined,
  operations: LinkedRecords['operations'],
): string {
  const { noun, lineage } = job
  const { startedBy = '', family: { parent = startedBy } = {} } = lineage
  if (isRerun(job)) return `a redrive started a new run of ${noun}`
  const nounOf = (id: string) => operations.get(id)?.noun ?? `the operation ${id}`
  const handler = startedBy.startsWith('"') ? `the handler of the message ${startedBy}` : undefined
  const known = starter === undefined ? handler : starterNoun(starter)
  if (parent === startedBy) return known === undefined ? `${noun} was started` : `${known} started ${noun}`
  // Only the refund of `deliver` has a parent that has not started it.
  const who = known ?? (startedBy === '' ? 'the application' : nounOf(startedBy))
  return `${who} delivered a payment that ${nounOf(parent)} could not use. That started ${noun}`
}

function starterNoun(starter: LinkedOperation): string {
  return isOfBatch(starter) ? `the batch that included ${starter.noun}` : starter.noun
}

/** It has the starter of the refused run. A delayed job that was redriven has the same history, but an act of its own. */
function isRerun({ id, history: [first], audit }: LinkedOperation): boolean {
  const hasOwnAct = audit.some(({ act, atMs = 0 }) => act === 'operation.redrive' && atMs < (first?.atMs ?? 0) + 1_000)
  return mayBeLaterRun(id) && first?.event === 'redriven' && first.fence === 0n && !hasOwnAct
}

function linkEntries(
  operation: LinkedOperation,
  { part, id, name, atMs }: StoredLink,
  records: LinkedRecords,
): TimelineEntry[] {
  const about = { atMs, part, id, name }
  if (part === 'event')
    return [entryOf(operation, 'added', `${operation.noun} added the event ${name}, with the id ${id}`, about)]
  const isTold = [...records.operations.values()].some((job) => isRunOf(job.id, id) && isStartedBy(job, operation.id))
  if (isTold) return []
  const rest = records.lacks(id)
    ? 'It is past its retention, or was rolled back'
    : 'It was started again since, or lies beyond the limits of a timeline'
  return [
    entryOf(
      operation,
      'started',
      `${starterNoun(operation)} started the job ${name}, with the id ${id}. ${rest}`,
      about,
    ),
  ]
}

function stepEntries(operation: LinkedOperation, step: StepRecord, times: StepLineage | undefined): TimelineEntry[] {
  const { name, type, state, effect } = step
  const atMs = times?.createdAtMs
  if (effect !== undefined) return callEntries(operation, step, effect, times)
  const { wait } = withWait(name) ?? {}
  if (
    wait !== undefined &&
    (wait.for === 'signal' ? !isSignal(step) : step.resultVersion % ENCRYPTED === ROUND_VERSION % ENCRYPTED)
  ) {
    // `whenUnused` stores the same row when a job ends without its payment, also if it has never waited.
    const rejectedAtMs = operation.lineage.steps.find((one) => one.name === REJECTION_STEP)?.createdAtMs ?? Infinity
    const hasWaited = operation.steps.some((one) => one.name === wait.name) && (atMs ?? 0) <= rejectedAtMs
    const text =
      wait.for === 'signal' && !hasWaited
        ? `${operation.noun} stopped accepting the signal "${wait.name}"`
        : `the wait of ${operation.noun} for "${wait.name}" timed out`
    return [entryOf(operation, 'timedOut', text, { atMs })]
  }
  if (name === RESTORED_STEP) {
    const text = doubtOf(operation)?.onlyMoney
      ? 'was due in a lost window, so its calls that move money without a key are in doubt'
      : 'may have run in the window that a fail-over or restore lost'
    return [entryOf(operation, 'inDoubt', `${operation.noun} ${text}`, { atMs })]
  }
  if (name === EXHAUSTED_MARK)
    return [entryOf(operation, 'exhausted', `${operation.noun} gave up, so its outcome is EXHAUSTED`, { atMs })]
  if (name === PASSED_MARK)
    return [entryOf(operation, 'passed', `${operation.noun} passed a final step, so nothing is compensated`, { atMs })]
  if (name === REJECTION_STEP)
    return [entryOf(operation, 'compensating', `${operation.noun} began its compensation`, { atMs })]
  if (state === 'refused') return [entryOf(operation, 'stepFailed', `the step ${name} of ${operation.noun} failed`)]
  return type === 'memo'
    ? []
    : [entryOf(operation, 'committed', `${operation.noun} committed its step ${name}`, { atMs })]
}

function callEntries(
  operation: LinkedOperation,
  step: StepRecord,
  effect: StoredEffect,
  times?: StepLineage,
): TimelineEntry[] {
  const { name } = step
  const state = isRefusedResult(effect) ? 'refused' : step.state
  const { providerKey, attempts, looks } = effect
  const { createdAtMs, lastAttemptAtMs, formerKeys = [] } = times ?? {}
  const call = (event: string, text: string, more?: Partial<TimelineEntry>) =>
    entryOf(operation, event, text, { part: 'call', name, providerKey, ...more })
  const [firstKey = providerKey, ...between] = providerKey === '' ? [] : formerKeys
  // A restore counts one attempt that may have been lost, and dates it at the end of its window.
  const doubt = doubtOf(operation)
  const isAssumed = doubt !== undefined && effect.delivery !== 'at-least-once' && (createdAtMs ?? 0) >= doubt.sinceMs
  const made = isAssumed ? `may have made the call ${name} in the lost window` : `made the call ${name}`
  const first = `${operation.noun} ${made}, with ${firstKey ? `the provider key ${firstKey}` : 'an unknown provider key'}`
  const entries = [call('called', first, { atMs: isAssumed ? undefined : createdAtMs, providerKey: firstKey })]
  if (attempts > 1) {
    const keys =
      formerKeys.length === 0 ? 'the same key' : `new keys: ${[...between, providerKey || 'unknown'].join(', ')}`
    const isLastAssumed = doubt?.toMs === Math.round(lastAttemptAtMs ?? Number.NaN)
    const again = isLastAssumed ? 'may have been made again in the lost window' : 'was made again'
    const text = `the call ${name} ${again}, ${isAssumed || isLastAssumed ? 'up to ' : ''}${attempts} times in all, with ${keys}`
    entries.push(call('calledAgain', text, { atMs: lastAttemptAtMs, count: attempts - 1 }))
  }
  const claim = operation.history.find(({ event, fence }) => event === 'takenOver' && fence === step.fence)
  if (state === 'done' && claim !== undefined && claim.atMs > Math.ceil(lastAttemptAtMs ?? Infinity)) {
    return [...entries, call('applied', `the call ${name} had taken effect, so it was not made again`)]
  }
  // The history tells a proof, with its time.
  const proof = operation.history.findLast(
    ({ event, detail }) => event === 'resolved' && detail?.startsWith(`${name}: `),
  )
  if (proof?.detail === `${name}: ${looks === LOOKS_PROVEN && state === 'intended' ? 'notApplied' : state}`)
    return entries
  if (endedWithoutAnswer(step)) {
    const fate = looks === LOOKS_PROVEN ? 'had no effect' : 'may have taken effect'
    return [...entries, call('givenUp', `the call ${name} was given up, and ${fate}`)]
  }
  if (state === 'refused') return [...entries, call('refused', `the provider refused the call ${name}`)]
  if (state === 'done') return [...entries, call('applied', `the call ${name} took effect`)]
  if (looks === LOOKS_PROVEN) return [...entries, call('notApplied', `the call ${name} had no effect`)]
  return [...entries, call('inDoubt', `the call ${name} has no known result, and may have taken effect`)]
}
