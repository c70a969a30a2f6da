/**
 * Wait length: checks the argument of a new wait. A stored wait has its deadline, and ignores the argument.
 *
 * @module
 */

import type { Wait } from '../../../contracts/store/job/signal.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { type DateLike, type Duration, epochMsOf, millisecondsOf } from '../../../shared/time-values.ts'
import { givenName } from '../../stored/wait-names.ts'
import type { Looking } from './looks.ts'

/** 366 days. The same bound in the past refuses a date that was made from seconds, which would end the wait at once. */
export const WAIT_MS_MAX = 31_622_400_000

/** The arguments of a wait, unchecked. */
export interface WaitLength {
  readonly timeoutMs?: number | Duration | undefined
  readonly until?: DateLike | undefined
  readonly keepOpen?: boolean | undefined
  readonly mayStay?: boolean | undefined
  readonly looking?: Looking | undefined
}

/** Milliseconds from now; 0 if the end has passed. @throws {TypeError} */
export function msOf(wait: Wait, length: WaitLength, nowMs: number): number {
  const { timeoutMs, until } = length
  const isDate = timeoutMs === undefined && until !== undefined
  const [method, needs] = usageOf(wait, length)
  const ms = isDate ? epochMsOf(until) - nowMs : until === undefined ? millisecondsOf(method, timeoutMs) : undefined
  if (typeof ms === 'number' && Math.abs(ms) <= WAIT_MS_MAX) return Math.max(0, Math.ceil(ms))
  throw inOwnWords(new TypeError(`${method} needs ${needs}, within 366 days before or after now`))
}

function usageOf(wait: Wait, length: WaitLength): readonly [method: string, needs: string] {
  const timeout = 'timeoutMs as a number or a duration'
  if (wait.for === 'signal')
    return [givenName(wait.name) === wait.name ? 'op.waitFor' : 'op.receive', `${timeout}, or a Date as until`]
  if (wait.looks === true) return ['op.waitUntil', timeout]
  return 'until' in length ? ['op.sleepUntil', 'a Date or an instant'] : ['op.sleep', 'milliseconds or a duration']
}
