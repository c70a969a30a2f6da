/**
 * Schedules: cron expressions in time zones as ticks. Data and pure functions.
 *
 * @module
 */

export { cronSchedule, type Schedule, type ScheduleOptions, type Tick } from './cron-ticks.ts'
export { defineSchedule } from './defined-schedule.ts'
export type { SchedulerEvent } from './events.ts'
export type { SchedulerOptions } from './options.ts'
export type { Overlap } from './overlap.ts'
export type { Scheduler } from './scheduler.ts'
export { withSchedules } from './stored/kind-methods.ts'
