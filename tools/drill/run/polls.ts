/**
 * Polls: the steps of a handler that works in the background, such as an outbox relay.
 *
 * The number of polls that find nothing depends on timing, so "the third `select from outbox`" is another moment in each
 * run. Empty polls are therefore no windows, and a background step is placed by counting only steps that found work.
 *
 * @module
 */

import type { Side } from '../process/link.ts'
import type { Step } from '../wire/codec.ts'
import { asStatement, type Boundary, stepName } from './boundary.ts'
import type { At, Busy } from './window.ts'

/** A statement that can look for work. */
const LOOKS = /^(select from|update|delete from) /
/** Statements whose answer does not show whether there was work. */
const NEUTRAL = /^(BEGIN|COMMIT|ROLLBACK|set\b|select (pg_|set_config)|savepoint\b|release\b|rollback to\b)/

/** Answers of Redis and MySQL that show no work. */
const NOTHING_FOUND = /^(nil|(.* )?0)$/

const canPoll = (boundary: Boundary): boolean => ['sql', 'redis'].includes(asStatement(boundary).kind)

/** Returns an observer of the steps of one process, which sets `Boundary.busyFrom`. */
export function noticingWork(): (step: Step, boundary: Boundary, side: Side) => void {
  const transactions = new Map<symbol | undefined, Boundary[]>()
  return ({ kind, label, connection, answer }, boundary, side) => {
    const open = transactions.get(connection) ?? []
    if (side === 'before') {
      if (!canPoll(boundary) || (kind === 'sql' && open.some(isBusy))) boundary.busyFrom = 'before'
      if (kind === 'sql') transactions.set(connection, [...open, boundary])
      return
    }
    if (kind !== 'sql' && !NOTHING_FOUND.test(answer?.text ?? '')) boundary.busyFrom ??= 'after'
    if (kind !== 'sql' || answer === undefined) return
    if (foundWork(label, answer.text)) for (const one of open) one.busyFrom ??= one === boundary ? 'after' : 'later'
    // In a pipeline the steps of the next transaction are already sent.
    if (!answer.inTransaction) transactions.set(connection, open.slice(open.indexOf(boundary) + 1))
  }
}

function foundWork(label: string, tags: string): boolean {
  const counted = tags.split(', ').filter((tag) => !/^(BEGIN|START TRANSACTION|COMMIT|SET)$/.test(tag))
  return label.split('; ').some((one) => !NEUTRAL.test(one)) && counted.some((tag) => !tag.endsWith(' 0'))
}

const isBusy = ({ busyFrom }: Boundary): boolean => busyFrom !== undefined

/** Whether a statement has ended a transaction that found no row and changed none. */
export const endsEmptyPoll = (boundary: Boundary): boolean =>
  boundary.kind === 'sql' && !isBusy(boundary) && boundary.answer?.inTransaction === false

/** The names of the steps that a process took after its last answer, if it looked for work there or repeated a step. */
export function backgroundOf(trace: readonly Boundary[], deliveries: number): ReadonlySet<string> {
  const late = trace.filter(({ toldBefore }) => toldBefore >= deliveries)
  const names = new Set(late.map(stepName))
  return names.size < late.length || late.some(({ kind, label }) => kind === 'sql' && LOOKS.test(label))
    ? names
    : new Set()
}

/** A boundary, and for a background statement its place among those that found work. */
export interface Placed {
  readonly boundary: Boundary
  /** As `Boundary.position`, but without empty polls, so that a window has the same name in every drill. */
  readonly position: number
  readonly busy?: ((side: Side) => Busy) | undefined
}

/** The boundaries of a trace that are worth a window. Of a background step that never found work, the first one stays. */
export function withoutEmptyPolls(trace: readonly Boundary[], deliveries: number): readonly Placed[] {
  const background = backgroundOf(trace, deliveries)
  const kept = trace.flatMap((boundary): Omit<Placed, 'position'>[] => {
    // A LISTEN that `start` does not await is traced in some runs only.
    if (boundary.kind === 'sql' && boundary.label.startsWith('listen ')) return []
    if (!canPoll(boundary) || !background.has(stepName(boundary))) return [{ boundary }]
    const busy = trace.filter((one) => stepName(one) === stepName(boundary) && isBusy(one))
    if (!isBusy(boundary)) return busy.length === 0 && boundary.nth === 1 ? [{ boundary }] : []
    const nth = busy.indexOf(boundary) + 1
    const shows = (side: Side): boolean => boundary.busyFrom === 'before' || boundary.busyFrom === side
    return [{ boundary, busy: (side) => (shows(side) ? { nth } : { nth, told: boundary.toldBefore }) }]
  })
  return kept.map((one, index) => ({
    ...one,
    position: kept.slice(0, index + 1).filter(({ boundary }) => boundary.kind === one.boundary.kind).length,
  }))
}

/** The same for reports, numbered as the names of the windows are. */
export const stepsAtWork = (trace: readonly Boundary[], deliveries: number): readonly Boundary[] =>
  withoutEmptyPolls(trace, deliveries).map(({ boundary, position }) => ({ ...boundary, position }))

/** Whether `boundary`, one of `trace`, is at the place that `busy` names. */
export function isAtWork(busy: Busy, boundary: Boundary, trace: readonly Boundary[]): boolean {
  const earlier = trace.slice(0, trace.indexOf(boundary))
  const done = earlier.filter((one) => stepName(one) === stepName(boundary) && isBusy(one)).length
  return done >= busy.nth - 1 && (isBusy(boundary) || boundary.toldBefore >= (busy.told ?? Number.POSITIVE_INFINITY))
}

/**
 * The place for the next try, if a poller took the step of `at` less often than in the first run: it has done the work
 * of several deliveries in one batch. Otherwise undefined.
 */
export function earlierPlace(at: At, trace: readonly Boundary[], deliveries: number): At | undefined {
  if (!backgroundOf(trace, deliveries).has(stepName(at))) return undefined
  const alike = trace.filter((one) => stepName(one) === stepName(at))
  if (at.busy === undefined) return alike.length < at.nth ? { ...at, nth: alike.length } : undefined
  const nth = Math.min(alike.filter(isBusy).length, at.busy.nth - 1)
  return nth > 0 ? { ...at, busy: { ...at.busy, nth } } : { ...at, nth: 1, busy: undefined }
}
