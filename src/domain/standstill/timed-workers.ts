/**
 * Timed workers: the line of progress in which `once.work({ forMs })` notes its calls. Between two calls no worker runs, so due work
 * lacks one only if it has waited much longer than the calls are apart.
 *
 * @module
 */

import type { Standstill, StandstillState } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'
import type { ProgressRecord } from '../../contracts/store/stream-and-schedule-progress.ts'
import { controlName, withoutScope } from '../claim/limits.ts'

export interface TimedKind {
  readonly name: string
  readonly versions: readonly number[]
}

interface Position {
  /** The longest recent time between two calls. */
  readonly gapMs: number
  /** `ageMs`: since a call had the kind, at the time of this position. */
  readonly kinds: readonly (TimedKind & { readonly ageMs: number })[]
}

export interface TimedWorkers {
  /** 0 if no call has come for that long. */
  readonly patienceMs: number
  readonly kinds: readonly TimedKind[]
}

const PATIENCE_MIN_MS = 600_000
/** The gap of an hourly timer outlasts a day in which requests make the calls. */
const GAP_FADES = 1 / 24
/** A busy host calls after every request. */
const WRITE_EVERY_MS = 60_000
const BETWEEN_CALLS: readonly StandstillState[] = ['no-worker', 'no-relay', 'no-consumer']
const NONE: TimedWorkers = { patienceMs: 0, kinds: [] }

/** The id of the line that ../lifecycle/timed-work.ts writes. */
const LINE_ID = '03b9cb59-597b-54cf-1b84-ae328a79736b'

/** None also if the store or the role cannot read the line. */
export async function timedWorkersIn(store: Store<unknown>): Promise<TimedWorkers> {
  try {
    const { position, ageMs } = await store.progress.read(LINE_ID)
    const { gapMs, kinds } = JSON.parse(String(position)) as Position
    const patienceMs = patienceOf(gapMs)
    return Number(ageMs) < patienceMs ? { patienceMs, kinds } : NONE
  } catch {
    return NONE
  }
}

/** Leaves out the groups that wait for the next call. The store counts due work as lacking a process, even if it keeps failing. */
export async function withoutTimed(
  store: Store<unknown>,
  groups: readonly Standstill[],
): Promise<readonly Standstill[]> {
  if (!groups.some(({ state }) => BETWEEN_CALLS.includes(state))) return groups
  const { patienceMs, kinds } = await timedWorkersIn(store)
  return groups.flatMap((group): Standstill[] => {
    const { state, name = '', version, oldestMs, first } = group
    const isTimed = BETWEEN_CALLS.includes(state) && (state !== 'no-worker' || hasKind(kinds, name, version))
    if (!isTimed || oldestMs >= patienceMs) return [group]
    const failing = state === 'no-worker' ? 'job-fails' : 'handler-fails'
    return (first.attempts ?? 0) > 0 ? [{ ...group, state: failing, count: 1, groups: 1 }] : []
  })
}

/** Takes the stored kind and version of a job. Without a version, any counts. */
export function hasKind(kinds: readonly TimedKind[], kind: string, version?: number): boolean {
  const name = withoutScope(controlName(kind))
  return kinds.some((one) => one.name === name && (version === undefined || one.versions.includes(Math.abs(version))))
}

/** Undefined if the stored position is recent, and has these kinds. */
export function positionAfterCall(record: ProgressRecord, own: readonly TimedKind[]): string | undefined {
  const stored = (JSON.parse(String(record.position)) as Position | null) ?? { gapMs: 0, kinds: [] }
  const ageMs = Math.round(Math.max(record.ageMs ?? 0, 0))
  const isStored = ({ name, versions }: TimedKind) =>
    stored.kinds.some((kind) => kind.name === name && kind.versions.join() === versions.join())
  if (record.position !== null && ageMs < WRITE_EVERY_MS && own.every(isStored)) return undefined
  const gapMs = Math.round(Math.max(ageMs, stored.gapMs - ageMs * GAP_FADES))
  // Another function may have other kinds.
  const others = stored.kinds
    .map((kind) => ({ ...kind, ageMs: kind.ageMs + ageMs }))
    .filter((kind) => kind.ageMs < patienceOf(gapMs) && !own.some(({ name }) => name === kind.name))
  return JSON.stringify({ gapMs, kinds: [...own.map((kind) => ({ ...kind, ageMs: 0 })), ...others] } satisfies Position)
}

function patienceOf(gapMs: number): number {
  return Math.max(PATIENCE_MIN_MS, 2 * gapMs)
}
