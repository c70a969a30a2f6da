/**
 * Definitions: the kinds and webhook routes of one `once`, for `once.work` (./all-kinds.ts).
 *
 * Each name has one entry, so a program that defines them again and again does not grow.
 *
 * @module
 */

import { processWide } from '../../../shared/process-wide.ts'
import type { Engine } from '../../operation/engine.ts'
import { WorkerWakeups } from '../start/worker-wakeups.ts'

interface Definition {
  /** A route defines its kind only at the first use. */
  readonly kind: () => object
  /** Webhook routes with one name pass each job to the route of its event, so they do not count as repeated. */
  readonly isRoute: boolean
  readonly isRepeated: boolean
}

class Definitions {
  readonly wakeups: WorkerWakeups
  readonly kinds: Map<string, Definition> = new Map()
  /** The kinds of each running worker that has its own list. */
  readonly #served: Set<ReadonlyMap<string, unknown>> = new Set()
  onKinds: (() => void) | undefined

  constructor(wakeups: WorkerWakeups) {
    this.wakeups = wakeups
  }

  addKind(name: string, kind: () => object, isRoute = false): void {
    const earlier = this.kinds.get(name)
    this.kinds.set(name, { kind, isRoute, isRepeated: earlier !== undefined && !(isRoute && earlier.isRoute) })
    this.onKinds?.()
  }

  isServed(name: string): boolean {
    return [...this.#served].some((kinds) => kinds.has(name))
  }

  setServed(kinds: ReadonlyMap<string, unknown>, isServed: boolean): void {
    if (isServed) this.#served.add(kinds)
    else this.#served.delete(kinds)
    this.onKinds?.()
  }
}

const all = /* @__PURE__ */ processWide('definitions', () => new WeakMap<object, Definitions>())

/** Found by the registry, because a listener's worker has a copy of the engine. */
export function definitionsOf({ registry, store }: Engine<unknown>): Definitions {
  const own = all.get(registry) ?? new Definitions(new WorkerWakeups(store.outbox.notifier))
  all.set(registry, own)
  return own
}
