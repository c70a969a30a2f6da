/**
 * The commands that `list` names if a group has too many rows to repair one by one.
 *
 * @module
 */

import { FAILING } from '../../../src/admin/bulk/filter.ts'
import type { Standstill } from '../../../src/contracts/store/admin/inspector.ts'
import { actCommand, type NextStep } from '../table.ts'

const MANY = 5
const NARROWING = { operations: '--kind', outbox: '--topic', inbox: '--consumer and --topic' }

function manyStep(of: keyof typeof NARROWING, filter: string): NextStep {
  const words = ['redrive', ...(of === 'operations' ? [] : [`--${of}`]), filter, '--dry-run'].join(' ')
  return [`To retry many at once, look at them first; ${NARROWING[of]} can select some`, actCommand(words)]
}

/** For parked operations and quarantined messages. */
export function stepsForEntries(of: keyof typeof NARROWING | 'effects', count: number): NextStep[] {
  return of === 'effects' || count < MANY ? [] : [manyStep(of, '--all')]
}

/** For the groups of one table that have this state. */
export function stepsForGroups(groups: readonly Standstill[], state: string): NextStep[] {
  const large = groups.find((group) => group.state === state && group.count >= MANY)
  return large && FAILING.includes(state) ? [manyStep(large.of as keyof typeof NARROWING, `--cause ${state}`)] : []
}
