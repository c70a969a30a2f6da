/**
 * Pauses, as lists and warnings see them. Work that waits for a resume lacks no process, so only its pause is reported.
 * Nor does a backlog that waits for the limit of its kind, or for the next call of `once.work({ forMs })`.
 *
 * @module
 */

import type { Standstill, StandstillState } from '../../contracts/store/admin/inspector.ts'
import type { KindControls } from '../../contracts/store/job/limits.ts'
import type { OverdueKind } from '../../contracts/store/job/overdue.ts'
import type { ControlTarget } from '../../contracts/store/pauses-and-limits.ts'
import { controlName } from '../../contracts/store/rules/job-limits.ts'
import type { Store } from '../../contracts/store/store.ts'
import { hasKind, timedWorkersIn } from './timed-workers.ts'

/** A pause that has not ended. */
export interface Pause {
  readonly part: 'kind' | 'listener' | 'consumer'
  readonly name: string
  readonly actor: string
  /** Null if the role may not read it. */
  readonly reason: string | null
  readonly ageMs: number
  /** Null if only a resume ends it. */
  readonly endsInMs: number | null
}

export type Pausable = Pick<Pause, 'part' | 'name'>

const LISTENER = 'listener:'
/** A paused consumer keeps its claims, which looks like a handler that hangs. */
const WAITING: readonly StandstillState[] = ['no-worker', 'no-consumer', 'handler-hangs']

export function controlOf({ part, name }: Pausable): ControlTarget {
  return part === 'listener' ? { part: 'consumer', name: LISTENER + name } : { part, name }
}

/** Takes stored names: the consumer of a listener, and the kind under which a job finishes requests. */
export function pausableOf({ part, name }: Pausable): Pausable {
  if (part === 'kind') return { part, name: controlName(name) }
  return name.startsWith(LISTENER) ? { part: 'listener', name: name.slice(LISTENER.length) } : { part, name }
}

/** Oldest first. */
export async function pausesIn(store: Store<unknown>): Promise<Pause[]> {
  const stored = (await (await store.controls?.())?.pauses()) ?? []
  return stored.map((pause) => ({ ...pause, ...pausableOf(pause) }))
}

export function isAmong(all: readonly Pausable[], one: Pausable): boolean {
  const { part, name } = pausableOf(one)
  return all.some((other) => other.part === part && other.name === name)
}

/** Those that wait for no resume, limit or timed call. Asks the store only if a job has been due for `minMs`. */
export async function unheldKinds(
  store: Store<unknown>,
  due: readonly OverdueKind[],
  minMs = 0,
): Promise<OverdueKind[]> {
  if (due.every(({ overdueMs }) => overdueMs < minMs)) return [...due]
  const [pauses, limited, timed] = [await pausesIn(store), await limitedIn(store), await timedWorkersIn(store)]
  return due.filter(
    ({ kind, version, overdueMs }) =>
      !isAmong(pauses, { part: 'kind', name: kind }) &&
      !isLimited(limited, kind, version) &&
      !(overdueMs < timed.patienceMs && hasKind(timed.kinds, kind, version)),
  )
}

type Limited = Awaited<ReturnType<KindControls['limited']>>

async function limitedIn({ jobs }: Store<unknown>): Promise<Limited> {
  return (await jobs.controls?.limited()) ?? []
}

function isLimited(limited: Limited, kind: string, version = 0): boolean {
  return limited.some(({ name, versions }) => name === controlName(kind) && versions.includes(version))
}

/** Those of the groups that only a pause or a limit has caused. */
export async function heldGroups(
  store: Store<unknown>,
  groups: readonly Standstill[],
  stillMs: number,
): Promise<Standstill[]> {
  const waiting = groups.filter(({ state }) => WAITING.includes(state))
  const slow = groups.filter(({ state }) => state === 'job-hangs')
  // The findings report pauses that cannot be read.
  const pauses = waiting.length + slow.length === 0 ? [] : await pausesIn(store).catch(() => [])
  const hasJobs = slow.length > 0 || waiting.some(({ of }) => of === 'operations')
  const limited = hasJobs ? await limitedIn(store).catch(() => []) : []
  const paused = waiting.filter(
    ({ name = '', version, consumer }) =>
      isLimited(limited, name, version) ||
      isAmong(pauses, consumer === undefined ? { part: 'kind', name } : { part: 'consumer', name: consumer }),
  )
  if (pauses.length + limited.length === 0 || slow.length === 0) return paused
  // A slow job counts as hanging only while others wait for a worker.
  const due = await unheldKinds(store, await store.jobs.overdue())
  return due.some(({ overdueMs }) => overdueMs >= stillMs) ? paused : [...paused, ...slow]
}
