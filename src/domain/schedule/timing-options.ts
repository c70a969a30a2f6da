/**
 * Timing options: the options that say when a schedule ticks. Pure.
 *
 * @module
 */

import { cronSchedule, type Schedule } from './cron-ticks.ts'
import { everySchedule } from './every.ts'

export interface Times {
  readonly cron?: string | undefined
  readonly everyMs?: number | undefined
  readonly timeZone?: string | undefined
}

/** @throws {TypeError} The options contradict each other or cannot be read. */
export function scheduleOf({ cron, everyMs, timeZone }: Times, where = 'once.schedule'): Schedule {
  if (cron !== undefined && everyMs === undefined) return cronSchedule(cron, { timeZone })
  if (everyMs === undefined || cron !== undefined || timeZone !== undefined) {
    throw new TypeError(`${where} takes either cron (with timeZone) or everyMs`)
  }
  return everySchedule(everyMs)
}
