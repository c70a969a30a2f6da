/**
 * Defined schedule: `once.schedule`. `once.work` may start and stop it, until the program calls its `start` or `stop`.
 *
 * @module
 */

import { processWide } from '../../shared/process-wide.ts'
import type { Engine } from '../operation/engine.ts'
import type { NeverStarted } from '../standstill/never-started.ts'
import { createScheduler, settingsOf } from './create-scheduler.ts'
import type { Schedule } from './cron-ticks.ts'
import type { SchedulerOptions } from './options.ts'
import type { Scheduler } from './scheduler.ts'

export interface DefinedSchedule {
  readonly id: string
  readonly isRepeated: boolean
  readonly times: Schedule
  /** A stopped scheduler cannot start again, so `once.work` replaces the one that it stops. */
  readonly create: () => Scheduler
  scheduler: Scheduler
  /** The start by `once.work`. */
  started?: Promise<void> | undefined
}

interface Schedules {
  /** By scope and name. */
  readonly schedules: Map<string, DefinedSchedule>
  onSchedule?: ((schedule: DefinedSchedule, replaced: DefinedSchedule | undefined) => void) | undefined
}

const all = /* @__PURE__ */ processWide('schedules', () => new WeakMap<object, Schedules>())

export function schedulesOf(engine: Engine<unknown>): Schedules {
  const own = all.get(engine) ?? { schedules: new Map() }
  all.set(engine, own)
  return own
}

export function defineSchedule<Tx, Payload>(
  engine: Engine<Tx>,
  neverStarted: NeverStarted,
  name: string,
  options: SchedulerOptions<Tx, Payload>,
): Scheduler {
  const { schedules, onSchedule } = schedulesOf(engine)
  const settings = settingsOf(name, options)
  const { id } = settings.identity
  const create = () => createScheduler(engine, name, settings, options)
  const replaced = schedules.get(id)
  if (replaced !== undefined) neverStarted.forget(replaced.scheduler)
  const scheduler = neverStarted.follow(create(), `schedule "${name}"`)
  const own: DefinedSchedule = { id, isRepeated: replaced !== undefined, times: settings.schedule, create, scheduler }
  schedules.set(id, own)
  onSchedule?.(own, replaced)

  const byHand = (use: 'start' | 'stop', given: []) => {
    const { started } = own
    own.started = undefined
    if (schedules.get(id) === own) schedules.delete(id)
    return use === 'start' && started !== undefined ? started : own.scheduler[use](...given)
  }
  const part: Scheduler = {
    name,
    start: (...given) => byHand('start', given),
    stop: (...given) => byHand('stop', given),
  }
  // Not enumerable, because it is not a public member.
  return Object.defineProperty(part, 'passTick', { value: () => own.scheduler.passTick?.() })
}
