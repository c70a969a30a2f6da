/**
 * Creates `once.admin`. Its code is loaded at the first call.
 *
 * @module
 */

import type { Engine } from '../domain/operation/engine.ts'
import { Lazy } from '../shared/lazy.ts'
import type { LiveAdmin } from './admin-type.ts'

const LATER = [
  'standstills',
  'overview',
  'find',
  'show',
  'timeline',
  'money',
  'unfinished',
  'refused',
  'jobs',
  'subjects',
  'history',
  'evidence',
  'resolve',
  'resolveAll',
  'redrive',
  'finish',
  'cancel',
  'signal',
  'pause',
  'resume',
  'unaccounted',
  'accountFor',
  'accountForAll',
  'compare',
  'effectNames',
  'accountForRows',
  'quarantined',
  'redriveMessages',
  'discardMessages',
  'bulk',
  'matching',
  'audit',
  'message',
  'published',
  'resend',
  'resendDeadLetters',
  'undo',
  'purge',
  'retire',
  'catchUp',
  'schedules',
  'unschedule',
  'erase',
  'adopt',
  'resetCopy',
  'restored',
  'horizons',
  'processes',
] as const

export function createAdmin<Tx>(engine: Engine<Tx>, workers: { notify(): void }): LiveAdmin {
  const methods = new Lazy(async () => (await import('./admin-methods.ts')).createAdminMethods(engine, workers))
  // `never` fits every result. With `LiveAdmin[Name]` the compiler gives up on the union of all signatures (TS2590).
  const later =
    (name: Exclude<keyof LiveAdmin, 'routeCounts'>) =>
    async (...given: unknown[]): Promise<never> => {
      const method = Reflect.get(await methods.get(), name) as (...values: unknown[]) => Promise<never>
      return await method(...given)
    }
  const loaded = Object.fromEntries(LATER.map((name) => [name, later(name)]))
  return {
    ...(loaded as Record<(typeof LATER)[number], ReturnType<typeof later>>),
    routeCounts: () =>
      Array.from(engine.routeCounts.values(), (counts) => {
        const { route, observing, requests, withoutKey, replayed, refused } = counts
        return { route, observing, requests, withoutKey, replayed, refused: { ...refused } }
      }),
  }
}
