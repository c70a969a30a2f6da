/**
 * Work: `once.work` runs one worker for all kinds, and every schedule that the program does not start itself.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { STOPS_AT_DISPOSAL } from '../../shared/disposal.ts'
import { refuseBound } from '../../shared/drain-and-stop-options.ts'
import { nameOfError } from '../../shared/error-name.ts'
import { processWide } from '../../shared/process-wide.ts'
import { definedTwice, workerOfAllKinds } from '../job/worker/all-kinds.ts'
import { definitionsOf } from '../job/worker/definitions.ts'
import { WORK_OPTIONS, type WorkerSettings, type WorkOptions } from '../job/worker/options.ts'
import type { Worker } from '../job/worker/worker-type.ts'
import type { Engine } from '../operation/engine.ts'
import { type DefinedSchedule, schedulesOf } from '../schedule/defined-schedule.ts'

/** The result of `once.work`. `stop` also stops the schedules that it has started. */
export type Working = Pick<Worker, 'drain' | 'stop' | 'health'> & AsyncDisposable

/** While `explore` decides when jobs run, `once.work` starts nothing and returns this. */
export const standIn: { working: Working | undefined } = /* @__PURE__ */ processWide('work', () => ({
  working: undefined,
}))

const RETRY_MS = 5_000
const running = new WeakMap<object, Shared>()
/** After the first start, a second definition is taken for a reload of the code. */
const hasStarted = new WeakSet<object>()

interface Shared {
  /** The worker reads `stopTimeoutMs` when it stops. */
  readonly settings: WorkerSettings & { stopTimeoutMs: number }
  readonly working: Promise<Working>
  /** The calls with `forMs` that use it. Infinity after a call without. */
  users: number
}

export async function work<Tx>(engine: Engine<Tx>, options: WorkOptions = {}): Promise<Working> {
  const settings = WORK_OPTIONS.read('once.work', options)
  refuseStart(engine)
  if (standIn.working !== undefined) return standIn.working
  const first = sharedOf(engine, settings)
  first.users = Number.POSITIVE_INFINITY
  const ignored = Object.entries(options).find(
    ([name, value]) => value !== undefined && Reflect.get(settings, name) !== Reflect.get(first.settings, name),
  )
  if (ignored !== undefined) {
    const message = `once.work() already runs, and keeps its ${ignored[0]}. To change an option, call its stop() first`
    engine.reporter.report('defined-twice', message)
  }
  return await first.working
}

/** For a call with `forMs`. The last one to leave stops the worker, unless the process keeps it. */
export function joinWork<Tx>(
  engine: Engine<Tx>,
  settings: WorkerSettings,
): { readonly working: Promise<Working>; leave(stopTimeoutMs: number): Promise<void> } {
  refuseStart(engine)
  const shared = sharedOf(engine, settings)
  shared.users += 1
  const leave = async (stopTimeoutMs: number) => {
    const { stop } = await shared.working
    shared.users -= 1
    if (shared.users > 0) return
    shared.settings.stopTimeoutMs = stopTimeoutMs
    await stop()
  }
  return { working: shared.working, leave }
}

function refuseStart(engine: Engine<unknown>): void {
  if (engine.registry.isClosing) throw new TypeError('once.close() was called, so once.work() cannot start')
  const repeated = hasStarted.has(engine) ? undefined : firstRepeated(engine)
  if (repeated !== undefined)
    throw new TypeError(`${repeated} is defined twice, and once.work() could run only one of them. Rename the other`)
  hasStarted.add(engine)
}

/** Without the kinds that `once.work` leaves to other workers (../job/worker/all-kinds.ts). */
function firstRepeated(engine: Engine<unknown>): string | undefined {
  const definitions = definitionsOf(engine)
  for (const [name, { isRepeated }] of definitions.kinds) {
    if (isRepeated && !definitions.isServed(name)) return `The kind "${name}"`
  }
  const schedule = [...schedulesOf(engine).schedules.values()].find(({ isRepeated }) => isRepeated)
  return schedule && `The schedule "${schedule.scheduler.name}"`
}

function sharedOf<Tx>(engine: Engine<Tx>, given: WorkerSettings): Shared {
  const settings = { ...given }
  const shared = running.get(engine) ?? { settings, working: start(engine, settings), users: 0 }
  running.set(engine, shared)
  return shared
}

async function start<Tx>(engine: Engine<Tx>, settings: WorkerSettings): Promise<Working> {
  const { registry, reporter } = engine
  const defined = schedulesOf(engine)
  const { schedules } = defined
  const worker = workerOfAllKinds(engine, settings)
  let stopped: Promise<unknown> | undefined
  let replacedStops: Promise<void> | undefined

  const isWanted = (one: DefinedSchedule) =>
    stopped === undefined && !registry.isClosing && schedules.get(one.id) === one
  const startSchedule = async (one: DefinedSchedule) => {
    if (!isWanted(one)) return
    if (one.isRepeated) reporter.report('defined-twice', definedTwice(`The schedule "${one.scheduler.name}"`))
    await (one.started = one.scheduler.start())
  }
  // No caller waits for this start, so its error is a warning.
  const startLate = (one: DefinedSchedule): void =>
    void startSchedule(one).catch((error: unknown) => {
      if (!isWanted(one)) return
      one.started = undefined
      const message = `once.work() cannot start the schedule "${one.scheduler.name}" (${nameOfError(error)}), and keeps trying`
      reporter.failed('not-started', message, '', { error })
      setTimeout(startLate, RETRY_MS, one).unref()
    })
  const stop = async (...given: never[]) => {
    refuseBound('work.stop', given, 'set stopTimeoutMs of once.work instead')
    if (stopped === undefined) {
      running.delete(engine)
      definitionsOf(engine).onKinds = undefined
      defined.onSchedule = undefined
      stopped = Promise.all([worker.stop(), replacedStops, ...Array.from(schedules.values(), stopSchedule)])
    }
    await stopped
  }

  try {
    await worker.start()
    defined.onSchedule = (one, replaced) =>
      detached(() => {
        if (replaced) replacedStops = Promise.allSettled([replacedStops, stopSchedule(replaced)]).then(() => {})
        startLate(one)
      })
    await Promise.all(Array.from(schedules.values(), startSchedule))
  } catch (error) {
    await stop()
    throw error
  }
  return { drain: (bound) => worker.drain(bound), stop, health: () => worker.health(), ...STOPS_AT_DISPOSAL }
}

async function stopSchedule(one: DefinedSchedule): Promise<void> {
  const { scheduler, started } = one
  if (started === undefined) return
  one.started = undefined
  one.scheduler = one.create()
  await scheduler.stop()
}
