/**
 * Troubles: the late and missed ticks of stored schedules, summed by kind. The reads are bounded, however many schedules exist.
 *
 * @module
 */

import type { Store } from '../../../contracts/store/store.ts'
import type { Finding } from '../../standstill/finding.ts'
import { listedIn, sumOf } from '../listed-ticks.ts'
import { nextTick, storedPositionOf } from './stored-position.ts'

export interface KindTroubles {
  /** Of the kind. */
  readonly name: string
  readonly nextAtMs: number
  /** Since the oldest due tick that has not been started; 0 if no tick is due. */
  readonly lateMs: number
  readonly missed: Finding | undefined
}

const LISTED_MAX = 1_000

/** One entry for each kind that has stored schedules. */
export async function troublesByKind(store: Pick<Store<unknown>, 'schedules'>): Promise<KindTroubles[]> {
  const schedules = await store.schedules?.()
  const { rows = [], nowMs = 0 } = (await schedules?.firstDue()) ?? {}
  const listed = rows.length === 0 ? [] : ((await schedules?.listed(LISTED_MAX)) ?? [])
  return rows.map(({ kind: name, dueAtMs }) => {
    const positions = listed.filter(({ kind }) => kind === name).map(storedPositionOf)
    // A schedule that fails is postponed, so only its position shows how late it is.
    const failedAtMs = positions.filter(({ failure }) => failure).map((one) => (nextTick(one) ?? one).at.getTime())
    const nextAtMs = Math.min(dueAtMs, ...failedAtMs)
    const ranges = positions.flatMap(listedIn)
    const troubles = { name, nextAtMs, lateMs: Math.max(0, nowMs - nextAtMs), missed: undefined }
    if (ranges.length === 0) return troubles
    const { count, first, last, isCut } = sumOf(ranges)
    const isQueued = !positions.some(({ missed }) => missed?.length)
    const ticks = { first, last, isCut: isCut || listed.length === LISTED_MAX, isQueued }
    const oldestMs = Math.max(0, nowMs - Date.parse(first))
    return { ...troubles, missed: { of: 'operations', state: 'ticks-missed', name, count, oldestMs, ticks } }
  })
}

/** The latest first. A schedule in code often has the name of its kind, and a gauge takes each name once. */
export function latestOfEachName<One extends Pick<KindTroubles, 'name' | 'nextAtMs'>>(all: readonly One[]): One[] {
  const byName = new Map<string, One>()
  for (const one of all.toSorted((a, b) => a.nextAtMs - b.nextAtMs))
    if (!byName.has(one.name)) byName.set(one.name, one)
  return [...byName.values()]
}
