/**
 * Listed ticks: the missed ticks that a position keeps until an operator starts or dismisses them. Pure.
 *
 * @module
 */

import { TICKS_MAX } from './catch-up.ts'
import type { Tick } from './cron-ticks.ts'
import { COUNT_MAX, type MissedTicks, ticksBetween } from './missed.ts'
import { type Position, readable, type TickRange } from './position.ts'
import type { Times } from './timing-options.ts'

/** Each tick writes the whole position again. */
export const RANGES_MAX = 50

export function withMissed(position: Position, times: Times, ticks: MissedTicks): Position {
  const all = [...(position.missed ?? []), rangeOf(times, ticks)]
  // Ticks between two ranges have had a job, whose key may have expired. So a sum has no times, and cannot be started.
  return { ...position, missed: all.length > RANGES_MAX ? [sumOf(all.slice(0, 2)), ...all.slice(2)] : all }
}

export function listedIn({ missed = [], queued = [] }: Position): readonly TickRange[] {
  return [...queued, ...missed]
}

/** @param ranges - At least one. */
export function sumOf(ranges: readonly TickRange[]): TickRange {
  return {
    first: ranges.map(({ first }) => first).reduce((one, other) => (one < other ? one : other)),
    last: ranges.map(({ last }) => last).reduce((one, other) => (one > other ? one : other)),
    count: ranges.reduce((sum, { count }) => sum + count, 0),
    isCut: ranges.some(({ isCut }) => isCut),
  }
}

export function ticksIn({ first, last, times }: TickRange, limit: number): readonly Tick[] {
  return (times && readable(times))?.between(before(first), new Date(last), limit) ?? []
}

/** The queued ticks of one transaction, and the position without them. */
export function nextQueued(position: Position): { ticks: readonly Tick[]; rest: Position } | undefined {
  const ticks: Tick[] = []
  const queued = position.queued?.flatMap((range) => {
    const taken = ticks.length < TICKS_MAX ? ticksIn(range, TICKS_MAX - ticks.length) : []
    ticks.push(...taken)
    const latest = taken.at(-1)
    return latest === undefined ? range : partOf(range, latest.at, new Date(range.last))
  })
  return ticks.length === 0 ? undefined : { ticks, rest: { ...position, queued } }
}

/** After the clock was set back, the ticks after `now` become due again, so they are not missed. */
export function setBack(position: Position, now: Date): Position {
  const past = (range: TickRange) => (new Date(range.last) > now ? partOf(range, before(range.first), now) : range)
  return { ...position, at: now, missed: position.missed?.flatMap(past), queued: position.queued?.flatMap(past) }
}

function partOf(range: TickRange, after: Date, until: Date): readonly TickRange[] {
  const schedule = range.times && readable(range.times)
  if (schedule === undefined) return [range]
  const ticks = ticksBetween(schedule, after, until)
  return ticks === undefined ? [] : [rangeOf(range.times, ticks)]
}

function rangeOf(times: Times | undefined, { first, last, count }: MissedTicks): TickRange {
  return { first: first.at.toISOString(), last: last.at.toISOString(), count, isCut: count === COUNT_MAX, times }
}

function before(instant: string): Date {
  return new Date(Date.parse(instant) - 1)
}
