/**
 * The names of stored schedules.
 *
 * @module
 */

import { type JobKey, Naming } from '../../job/naming/naming.ts'
import { tickKey } from '../../job/naming/tick-key.ts'
import { identify, type ScopeInput, scopePart, scopeParts, uuidOf } from '../../operation/identity.ts'
import type { ScheduleHost, ScheduleName } from './host.ts'

/** The kind's own `key` plays no part, because each tick has a key of its own. */
export function namingOf<Tx>({ kind }: Pick<ScheduleHost<Tx>, 'kind'>, key: JobKey): Naming {
  return new Naming(kind.name, { ...kind.settings.naming?.options, key: () => scopePart(key) as JobKey })
}

export function nameOf<Tx>({ kind }: Pick<ScheduleHost<Tx>, 'kind'>, given: ScopeInput, key: string): ScheduleName {
  const { scope } = identify(given, key)
  // The key must leave room for the instant.
  identify(given, tickKey(key, new Date(0).toISOString()))
  return { id: uuidOf([kind.name, ...scopeParts(given)], key), scope, key }
}
