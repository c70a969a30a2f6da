/**
 * Retire a schedule: ends the reports about a schedule that was removed on purpose.
 *
 * It only drops the times from the position. A schedule that runs again stores them, and continues where it was.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import { advance } from '../../domain/progress/advance.ts'
import { progressOf } from '../../domain/progress/stream-identity.ts'
import { LATE_MS } from '../../domain/schedule/catch-up.ts'
import { storedSchedules } from '../../domain/schedule/lateness.ts'
import { refuseNesting } from '../../domain/transaction/current-work.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'

export interface RetireReference {
  /** The name of the schedule. */
  readonly schedule: string
  /** Only the schedule of this scope, late or not. Default: the late ones of every scope. */
  readonly scope?: ScopeInput | undefined
}

export async function retire(engine: Engine<unknown>, reference: RetireReference): Promise<number> {
  refuseNesting('once.admin.retire')
  refuseUnknownOptions('once.admin.retire', reference, ['schedule', 'scope'])
  const { schedule, scope } = reference
  if (typeof schedule !== 'string' || schedule === '') {
    throw new TypeError(`once.admin.retire: schedule takes a name, got ${describe(schedule)}`)
  }
  const only = scope === undefined ? undefined : progressOf('schedule', scope, schedule).id
  let retired = 0
  for (const { id, name, number, lateMs, stored, ...line } of await storedSchedules(engine.store)) {
    if (only === undefined ? name !== schedule || lateMs <= LATE_MS : id !== only) continue
    const position = JSON.stringify({ ...stored, times: undefined })
    const ended = await advance(engine, { id, name, scope: line.scope }, { number }, async () => ({ position }))
    if (ended === 'advanced') retired += 1
  }
  return retired
}
