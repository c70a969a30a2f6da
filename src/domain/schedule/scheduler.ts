/**
 * Scheduler: starts a job for each tick of a schedule, once, from any number of processes.
 *
 * A tick is a job whose key is the schedule's name and the tick's instant, and the jobs are stored in the transaction
 * that moves the schedule on. A slow, restarted or concurrent scheduler finds that it has moved. Ticks are due by the
 * database's clock; a process only sleeps by its own. (R37, I14)
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'
import type { ProgressIdentity, ProgressRecord } from '../../contracts/store/progress.ts'
import { isOnceError } from '../../shared/errors.ts'
import { failureOf, tell } from '../../shared/listener.ts'
import { Loop } from '../../shared/loop.ts'
import { refuseBound } from '../../shared/options.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { backoffMs, lookAgainMs } from '../../shared/waiting.ts'
import type { Started } from '../job/kind.ts'
import type { Engine } from '../operation/engine.ts'
import type { ScopeInput } from '../operation/identity.ts'
import { type Advanced, advance } from '../progress/progress.ts'
import { Outage } from '../standstill/worker-or-schedule-outage.ts'
import { type CatchUp, dueTicks, LATE_MS } from './catch-up.ts'
import { type SchedulerReport, schedulerEvent } from './events.ts'
import type { SchedulerOptions } from './options.ts'
import { earlierTick, endEarlier, type Overlap, waitsForPerson } from './overlap.ts'
import type { Schedule, Tick } from './schedule.ts'
import { continuesAfter, isAbandoned, type Position, type Times } from './times.ts'
import { reportEvent, reportTickFailed } from './trouble.ts'

export interface Scheduler {
  readonly name: string
  /**
   * Starts the schedule. Ticks before the very first start are not due. If the database is not available, it tries
   * again.
   */
  start(): Promise<void>
  stop(): Promise<void>
}

const BUSY = { minMs: 20, maxMs: 500 }
/** Processes that have slept for the same tick do not ask in the same instant. */
const SPREAD_MS = 50

/** Options that were checked. */
export interface SchedulerSettings {
  readonly scope: ScopeInput
  readonly times: Times
  readonly schedule: Schedule
  readonly policy: { readonly catchUp: CatchUp; readonly catchUpMaxMs: number }
  readonly overlap: Overlap
  readonly pollMs: number
  readonly identity: ProgressIdentity
}

export class TickLoop<Tx, Payload> implements Scheduler {
  readonly name: string
  readonly #engine: Engine<Tx>
  readonly #workers: { ring(): void }
  readonly #settings: SchedulerSettings
  readonly #options: SchedulerOptions<Tx, Payload>
  /** For failures that `onEvent` gets too. */
  readonly #unheard: Reporter
  readonly #outage: Outage
  readonly #loop: Loop = new Loop('schedule')
  /** The last error that a payload caused. It arrives like an error of the database, but needs another warning. */
  #payloadError: unknown
  /** A process does not store its times at each tick: the old and new processes of a deploy would overwrite each other. */
  #hasStoredTimes = false

  constructor(
    engine: Engine<Tx>,
    workers: { ring(): void },
    name: string,
    settings: SchedulerSettings,
    options: SchedulerOptions<Tx, Payload>,
  ) {
    this.name = name
    this.#engine = engine
    this.#workers = workers
    this.#settings = settings
    this.#options = options
    this.#unheard = engine.reporter.unlessHeardBy(options.onEvent)
    this.#outage = new Outage('Schedules', engine.reporter, this.#unheard)
  }

  async start(...given: readonly never[]): Promise<void> {
    refuseBound('schedule.start', given, 'call schedule.stop() to stop it')
    await this.#loop.start(
      () => this.#outage.watched(this.#engine.store.check()),
      () => this.#work(),
    )
  }

  async stop(...given: readonly never[]): Promise<void> {
    refuseBound('schedule.stop', given, 'it only waits for the current tick')
    await this.#loop.stop()
  }

  async #work(): Promise<void> {
    let failures = 0
    while (this.#loop.state === 'running') {
      let sleepMs = 0
      try {
        sleepMs = await this.#outage.watched(this.#turn())
        this.#outage.answered()
        failures = 0
      } catch (error) {
        failures += 1
        // Another process is advancing the schedule.
        const busy = isOnceError(error, 'OPERATION_IN_PROGRESS')
        sleepMs = busy ? backoffMs(failures, BUSY) : lookAgainMs(failures, this.#settings.pollMs)
        if (error === this.#payloadError) reportTickFailed(this.#unheard, this.name, error)
        else if (!busy) this.#outage.failed(error)
        if (!busy) this.#emit({ event: 'storeUnavailable', name: this.name, error, retryInMs: sleepMs })
      }
      if (sleepMs > 0) await this.#loop.wake.sleep(sleepMs)
    }
  }

  /**
   * Starts the due ticks.
   * @returns how long to sleep, milliseconds; 0 = there may be more.
   */
  async #turn(): Promise<number> {
    const at = await this.#engine.store.progress.read(this.#settings.identity.id)
    const now = new Date(at.nowMs)
    const { times, schedule, policy } = this.#settings
    const stored = positionOf(at)
    const isOwn = JSON.stringify(stored?.times) === JSON.stringify(times)
    this.#hasStoredTimes ||= isOwn
    if (stored === undefined || !this.#hasStoredTimes) {
      const after = stored === undefined ? now : continuesAfter(schedule, stored, now, policy)
      this.#hasStoredTimes = (await this.#moveTo(at, { ...stored, at: after, times })) === 'advanced'
      return 0
    }
    const position = { ...stored, times: stored.times ?? times }
    const aheadMs = position.at.getTime() - at.nowMs
    // Ticks are known by their instants, so none is done twice. Without this nothing would be due for as long as the clock was
    // ahead: after a typing error in a year, for years.
    if (aheadMs > LATE_MS) {
      const ended = await this.#moveTo(at, { ...position, at: now })
      if (ended === 'advanced') this.#emit({ event: 'clockSetBack', name: this.name, byMs: Math.round(aheadMs) })
      return 0
    }
    const ticks = dueTicks(schedule, position.at, now, policy)
    const latest = ticks.at(-1)
    if (latest !== undefined) {
      if (!(await this.#skips(at, latest, position))) await this.#tick(at, ticks, latest, position)
      return 0
    }
    // Otherwise the next deploy of those times would take their past ticks for missed ones.
    if (!isOwn && isAbandoned(stored, now)) {
      await this.#moveTo(at, { ...position, times })
      return 0
    }
    const next = schedule.next(now)
    const untilNextMs = next === undefined ? this.#settings.pollMs : next.at.getTime() - at.nowMs
    return Math.max(1, Math.min(this.#settings.pollMs, untilNextMs)) + Math.random() * SPREAD_MS
  }

  #moveTo(at: ProgressRecord, position: Position): Promise<Advanced> {
    return advance(this.#engine, this.#settings.identity, at, async () => ({ position: JSON.stringify(position) }))
  }

  /** Moves on without starting the tick, when the one before is not finished and that is the policy. */
  async #skips(at: ProgressRecord, tick: Tick, position: Position): Promise<boolean> {
    if (this.#settings.overlap !== 'skip') return false
    const earlier = await this.#earlier(position.started)
    if (earlier === undefined || waitsForPerson(earlier)) return false
    const ended = await this.#moveTo(at, { ...position, at: tick.at })
    if (ended === 'advanced') this.#emit({ event: 'skipped', name: this.name, tick })
    return true
  }

  async #tick(at: ProgressRecord, ticks: readonly Tick[], latest: Tick, position: Position): Promise<void> {
    const before = position.started
    const earlier = this.#settings.overlap === 'replace' ? await this.#earlier(before) : undefined
    // The work may run again in a fresh transaction: only the events of the last run are reported.
    let events: SchedulerReport[] = []
    const ended = await advance(this.#engine, this.#settings.identity, at, async ({ tx }) => {
      events = []
      let started = before
      for (const tick of ticks) {
        const answer = await this.#startIn(tx, tick, events)
        // A job that was there before, by hand or while the clock was ahead, takes no other's place.
        if (answer === 'started' || (answer === 'exists' && earlier === undefined)) started = tick.at.toISOString()
      }
      if (earlier !== undefined && started !== before) {
        const answer = await endEarlier(this.#engine, tx, earlier, this.#keyOf(latest.at.toISOString()))
        if (answer === 'ended' || answer === 'kept') {
          events.push({ event: 'replaced', name: this.name, tick: latest, earlier: answer })
        }
      }
      return { position: JSON.stringify({ ...position, at: latest.at, started }) }
    })
    if (ended !== 'advanced') return
    this.#workers.ring()
    for (const event of events) this.#emit(event)
    this.#emit({ event: 'ticked', name: this.name, ticks })
  }

  /** @returns `mismatch` if a job with another payload has the key. */
  async #startIn(tx: Tx, tick: Tick, events: SchedulerReport[]): Promise<Started | 'mismatch'> {
    const { kind } = this.#options
    const given = this.#payloadOf(tick)
    try {
      const key = this.#keyOf(tick.at.toISOString())
      return await kind.startIn(tx, { scope: this.#settings.scope, key, payload: given })
    } catch (error) {
      if (isInvalidPayload(error)) this.#payloadError = error
      // This tick was started by hand, with other content: it must not hold up the ticks to come.
      if (!isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) throw error
      events.push({
        event: 'mismatch',
        name: this.name,
        tick,
        ...(error.differences && { differences: error.differences }),
      })
      return 'mismatch'
    }
  }

  #payloadOf(tick: Tick): Payload {
    const { payload } = this.#options
    try {
      return typeof payload === 'function' ? (payload as (tick: Tick) => Payload)(tick) : payload
    } catch (error) {
      this.#payloadError = error
      throw error
    }
  }

  async #earlier(started: string | undefined): Promise<JobRecord | undefined> {
    return started === undefined
      ? undefined
      : await earlierTick(this.#engine, this.#settings.scope, this.#keyOf(started))
  }

  #keyOf(at: string): string {
    return `${this.name}@${at}`
  }

  #emit(event: SchedulerReport): void {
    reportEvent(this.#unheard, event)
    tell(this.#options.onEvent, schedulerEvent(event), failureOf('onEvent of once.schedule', this.#engine.reporter))
  }
}

function isInvalidPayload(error: unknown): boolean {
  return error instanceof TypeError || (isOnceError(error) && /NOT_REPRESENTABLE|TOO_LARGE/.test(error.code))
}

function positionOf({ position }: ProgressRecord): Position | undefined {
  if (position === null) return undefined
  const stored = JSON.parse(position) as Omit<Position, 'at'> & { readonly at: string }
  return { ...stored, at: new Date(stored.at) }
}
