/**
 * Story: the entries of one operation, from its start to its outcome.
 *
 * @module
 */

import type { StepLineage } from '../../contracts/store/admin/lineage.ts'
import {
  LOOKS_PROVEN,
  REJECTION_STEP,
  type StepRecord,
  type StoredEffect,
} from '../../contracts/store/job/job-store.ts'
import { isRunOf } from '../../contracts/store/rules/job-runs.ts'
import { isEndOfWait, withWait } from '../../contracts/store/rules/wait-names.ts'
import { isSignal } from '../../domain/job/step/signal.ts'
import type { TimelineEntry } from './entry.ts'
import { historyEntries } from './history.ts'
import { entryOf, type LinkedOperation, type StoredLink } from './linked-operation.ts'
import type { LinkedRecords } from './linked-records.ts'

/** `placeMs` sorts it, also if its time is not stored. */
export type Placed = readonly [placeMs: number, entry: TimelineEntry]

export function storyOf(member: LinkedOperation, chain: LinkedRecords): Placed[] {
  const start = startOf(member, chain)
  const startMs = start.atMs ?? 0
  const placed = (entry: TimelineEntry, otherwiseMs = startMs): Placed => [entry.atMs ?? otherwiseMs, entry]
  const claims = member.history.filter(({ event }) => event === 'takenOver')
  // Times have whole milliseconds, and a step comes after the claim of the same one.
  const afterClaim = ([ms, entry]: Placed): Placed => [claims.some(({ atMs }) => atMs === ms) ? ms + 0.5 : ms, entry]
  const times = new Map(member.lineage.steps.map((step) => [step.name, step]))
  const story = [placed(start)]
  let lastMs = startMs
  for (const step of member.steps) {
    const { createdAtMs = lastMs, lastAttemptAtMs = createdAtMs } = times.get(step.name) ?? {}
    // An answer has no time of its own, and may have been found by a later attempt.
    const claimMs = claims.find(({ fence }) => fence === step.fence)?.atMs
    const stepMs = Math.max(lastAttemptAtMs, claimMs ?? 0)
    if (!isEndOfWait(step)) lastMs = stepMs
    for (const entry of stepEntries(member, step, times.get(step.name))) story.push(afterClaim(placed(entry, stepMs)))
  }
  story.push(
    ...member.links.flatMap((link) => linkEntries(member, link, chain)).map((entry) => afterClaim(placed(entry))),
  )
  const history = historyEntries(member)
  const endMs = history.reduce((ms, { atMs = 0 }) => Math.max(ms, atMs), lastMs)
  story.push(...history.map((entry) => placed(entry, endMs)))
  if (member.job === undefined && member.lineage.isLeased) {
    const own = story.filter(([, { event }]) => event !== 'audited').map(([placeMs]) => placeMs)
    story.push(placed(entryOf(member, member.state, `${member.noun} ${ENDS[member.state]}`), Math.max(...own) + 0.1))
  }
  return story
}

const ENDS: Partial<Record<LinkedOperation['state'], string>> = { succeeded: 'succeeded', rejected: 'was rejected' }

function startOf(member: LinkedOperation, { members }: LinkedRecords): TimelineEntry {
  const { id, noun, state, part, lineage } = member
  const { createdAtMs: atMs, startedBy = '' } = lineage
  if (!lineage.isLeased) return entryOf(member, state, `${noun} ${ENDS[state]}, with the id ${id}`, { atMs })
  if (part !== 'job') return entryOf(member, 'started', `${noun} began, with the id ${id}`, { atMs })
  const starter = members.get(startedBy)
  // A job exists from the commit of its starter, whose record is written after it.
  const linkMs = starter?.links.find((link) => isRunOf(id, link.id))?.atMs
  const who = starter?.noun ?? (startedBy.startsWith('"') ? `the handler of the message ${startedBy}` : undefined)
  const text = `${who === undefined ? `${noun} was started` : `${who} started ${noun}`}, with the id ${id}`
  return entryOf(member, 'started', text, { atMs: atMs && Math.max(atMs, linkMs ?? 0) })
}

function linkEntries(
  member: LinkedOperation,
  { part, id, name, atMs }: StoredLink,
  chain: LinkedRecords,
): TimelineEntry[] {
  const about = { atMs, part, id, name }
  if (part === 'event')
    return [entryOf(member, 'added', `${member.noun} added the event ${name}, with the id ${id}`, about)]
  const isTold = [...chain.members.values()].some((job) => isRunOf(job.id, id) && job.lineage.startedBy === member.id)
  if (isTold) return []
  const rest = chain.lacks(id)
    ? 'It has expired, or was rolled back'
    : 'It was started again since, or lies beyond the limits of a timeline'
  return [entryOf(member, 'started', `${member.noun} started the job ${name}, with the id ${id}. ${rest}`, about)]
}

function stepEntries(member: LinkedOperation, step: StepRecord, times: StepLineage | undefined): TimelineEntry[] {
  const { name, type, state, effect } = step
  const atMs = times?.createdAtMs
  if (effect !== undefined) return callEntries(member, step, effect, times)
  const { wait } = withWait(name) ?? {}
  if (wait?.for === 'signal' && !isSignal(step))
    return [entryOf(member, 'timedOut', `the wait of ${member.noun} for "${wait.name}" timed out`, { atMs })]
  if (name === REJECTION_STEP)
    return [entryOf(member, 'compensating', `${member.noun} began its compensation`, { atMs })]
  if (state === 'refused') return [entryOf(member, 'stepFailed', `the step ${name} of ${member.noun} failed`)]
  return type === 'memo' ? [] : [entryOf(member, 'committed', `${member.noun} committed its step ${name}`, { atMs })]
}

function callEntries(
  member: LinkedOperation,
  step: StepRecord,
  effect: StoredEffect,
  times?: StepLineage,
): TimelineEntry[] {
  const { name, state } = step
  const { providerKey, attempts, looks } = effect
  const { createdAtMs, lastAttemptAtMs, formerKeys = [] } = times ?? {}
  const call = (event: string, text: string, more?: Partial<TimelineEntry>) =>
    entryOf(member, event, text, { part: 'call', name, providerKey, ...more })
  const [firstKey = providerKey, ...between] = formerKeys
  const first = `${member.noun} made the call ${name}, with the provider key ${firstKey}`
  const entries = [call('called', first, { atMs: createdAtMs, providerKey: firstKey })]
  if (attempts > 1) {
    const keys = formerKeys.length === 0 ? 'the same key' : `new keys: ${[...between, providerKey].join(', ')}`
    const text = `the call ${name} was made again, ${attempts} times in all, with ${keys}`
    entries.push(call('calledAgain', text, { atMs: lastAttemptAtMs, count: attempts - 1 }))
  }
  const claim = member.history.find(({ event, fence }) => event === 'takenOver' && fence === step.fence)
  if (state === 'done' && claim !== undefined && claim.atMs > Math.ceil(lastAttemptAtMs ?? Infinity)) {
    return [...entries, call('applied', `the call ${name} had taken effect, so it was not made again`)]
  }
  // The history tells a proof, with its time.
  const proof = member.history.findLast(({ event, detail }) => event === 'resolved' && detail?.startsWith(`${name}: `))
  if (proof?.detail === `${name}: ${looks === LOOKS_PROVEN && state === 'intended' ? 'notApplied' : state}`)
    return entries
  if (state === 'done') return [...entries, call('applied', `the call ${name} took effect`)]
  if (state === 'refused') return [...entries, call('refused', `the provider refused the call ${name}`)]
  if (looks === LOOKS_PROVEN) return [...entries, call('notApplied', `the call ${name} had no effect`)]
  return [...entries, call('inDoubt', `the call ${name} has no known result, and may have taken effect`)]
}
