/**
 * Pauses, as lists and warnings see them.
 *
 * @module
 */

import type { ControlTarget } from '../../contracts/store/pauses-and-limits.ts'
import type { Store } from '../../contracts/store/store.ts'
import { controlName } from '../claim/limits.ts'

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
