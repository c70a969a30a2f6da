/**
 * Missed ticks as findings. A retired schedule is not among the stored ones, so its ticks are listed only if it runs again.
 *
 * @module
 */

import type { StoredSchedule } from '../../domain/schedule/lateness.ts'
import { listedIn, sumOf } from '../../domain/schedule/listed-ticks.ts'
import type { Finding } from '../../domain/standstill/finding.ts'

export function missedTickFindings(schedules: readonly StoredSchedule[]): Finding[] {
  return schedules.flatMap(({ name, scope, stored, nowMs }): Finding[] => {
    const ranges = listedIn(stored)
    if (ranges.length === 0) return []
    const { count, first, last, isCut } = sumOf(ranges)
    const ticks = { first, last, isCut, isQueued: !stored.missed?.length }
    const oldestMs = Math.max(0, Math.floor(nowMs - Date.parse(first)))
    return [{ of: 'operations', state: 'ticks-missed', name, scope: givenScope(scope), count, oldestMs, ticks }]
  })
}

/** As the application gave it, without the kind of the line. */
export function givenScope(ofLine: string): string {
  return JSON.stringify((JSON.parse(ofLine) as string[]).slice(1))
}
