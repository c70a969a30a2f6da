/**
 * Times: the options that say when a schedule ticks. Pure.
 *
 * @module
 */

import { everySchedule } from './every.ts'
import { cronSchedule, type Schedule } from './schedule.ts'

export interface Times {
  readonly cron?: string | undefined
  readonly everyMs?: number | undefined
  readonly timeZone?: string | undefined
}

/** @throws {TypeError} The options contradict each other or cannot be read. */
export function scheduleOf({ cron, everyMs, timeZone }: Times): Schedule {
  if (cron !== undefined && everyMs === undefined) return cronSchedule(cron, { timeZone })
  if (everyMs === undefined || cron !== undefined || timeZone !== undefined) {
    throw new TypeError('once.schedule takes either cron (with timeZone) or everyMs')
  }
  return everySchedule(everyMs)
}
