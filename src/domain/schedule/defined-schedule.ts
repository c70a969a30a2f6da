/**
 * Defined schedule: `once.schedule`. `once.work` may start and stop it, until the program calls its `start` or `stop`.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { STOPS_AT_DISPOSAL } from '../../shared/disposal.ts'
import { Lazy } from '../../shared/lazy.ts'
import { shown } from '../../shared/options.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Engine } from '../operation/engine.ts'
import { progressOf } from '../progress/stream-identity.ts'
import type { NeverStarted } from '../standstill/never-started.ts'
import type { Schedule } from './cron-ticks.ts'
import { rulesOf, SCHEDULER_OPTIONS, type SchedulerOptions } from './options.ts'
import type { Scheduler, SchedulerSettings } from './scheduler.ts'
import { scheduleOf } from './timing-options.ts'

const NAME = /^[a-z][\w.-]{0,99}$/i

const loops = /* @__PURE__ */ new Lazy(() => import('./scheduler.ts'))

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
    ...STOPS_AT_DISPOSAL,
    name,
    start: (...given) => byHand('start', given),
    stop: (...given) => byHand('stop', given),
  }
  // Not enumerable, because it is not a public member.
  return Object.defineProperty(part, 'passTick', { value: () => own.scheduler.passTick?.() })
}

/** The scheduler's code is loaded at its first use. */
function createScheduler<Tx, Payload>(
  engine: Engine<Tx>,
  name: string,
  settings: SchedulerSettings,
  options: SchedulerOptions<Tx, Payload>,
): Scheduler {
  const scheduler = new Lazy(async () => new (await loops.get()).TickLoop(engine, name, settings, options))
  const part: Scheduler = {
    ...STOPS_AT_DISPOSAL,
    name,
    start: (...given) => detached(async () => await (await scheduler.get()).start(...given)),
    stop: async (...given) => await (await scheduler.get()).stop(...given),
    passTick: () => detached(async () => await (await scheduler.get()).passTick()),
  }
  const ownState = () => (scheduler.value?.isWaiting === true ? 'storeUnavailable' : undefined)
  return engine.registry.follow(part, { kind: 'schedule', name, ownState })
}

function settingsOf<Tx, Payload>(name: string, options: SchedulerOptions<Tx, Payload>): SchedulerSettings {
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw new TypeError(`once.schedule: a name takes 1 to 100 letters, digits and . _ -, got ${shown(name)}`)
  }
  const { catchUp, catchUpMaxMs, overlap, pollMs } = SCHEDULER_OPTIONS.read<typeof options>('once.schedule', options)
  if (typeof options.kind?.startIn !== 'function') throw new TypeError('once.schedule needs kind, from once.define()')
  if (options.payload === undefined) throw new TypeError('once.schedule needs payload (null if there is none)')
  const { times } = rulesOf('once.schedule', { ...options, catchUpMaxMs })
  const schedule = scheduleOf(times)
  const scope = options.scope ?? 'schedule'
  const identity = progressOf('schedule', scope, name)
  const isStated = options.catchUp !== undefined
  const policy = { catchUp, catchUpMaxMs, isStated, listsMissed: !isStated && typeof options.payload === 'function' }
  return { times, schedule, policy, overlap, pollMs, scope, identity }
}
