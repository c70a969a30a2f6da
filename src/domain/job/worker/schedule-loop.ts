/**
 * The loop in which a worker starts the ticks of its kinds' stored schedules. It runs beside the poll loop, so that a worker without a
 * free slot still stores the jobs of its ticks on time.
 *
 * @module
 */

import { exploration } from '../../../shared/background-checks-allowed.ts'
import { isOnceError } from '../../../shared/errors.ts'
import type { Loop } from '../../../shared/loop-lifecycle.ts'
import { lookAgainMs } from '../../../shared/waiting.ts'
import { Wake } from '../../../shared/wakeable-sleep.ts'
import type { Engine } from '../../operation/engine.ts'
import { Outage } from '../../outage/worker-or-schedule-outage.ts'
import type { DefinedKind } from '../kind.ts'

/** The pause between two looks, unless `pollMs` is longer. Without a notification, the first tick of a new schedule may be so late. */
const LOOK_MS = 10_000
/** The longest `pollMs`. Every worker finds a later tick without a notification. */
export const NOTIFIED_WITHIN_MS = 60_000
/** A worker that never catches up must let `catchUp` leave ticks out at some point. */
const WAITED_MS_MAX = 600_000
/** While another transaction holds the due schedules. */
const HELD_MS = 250

/** Takes the place of a kind's name in a notification. No name of a kind begins so, and earlier releases ignore it. */
export function scheduleNotice(kind: string): string {
  return `@${kind}`
}

export class ScheduleLoop<Tx> {
  readonly #engine: Engine<Tx>
  readonly #outage: Outage
  readonly #lookMs: number
  readonly #wake = new Wake()
  #kinds: ReadonlyMap<string, DefinedKind<Tx>> = new Map()
  #isRunning = false
  #hasSchedules = false
  /** Counts the reasons for a further look. */
  #asked = 1
  /** The count at the beginning of the last look that left no schedule due. */
  #answered = 0

  constructor(engine: Engine<Tx>, pollMs: number) {
    this.#lookMs = Math.max(LOOK_MS, pollMs)
    this.#engine = engine
    this.#outage = new Outage('Schedules', engine.reporter, engine.reporter)
  }

  setKinds(kinds: ReadonlyMap<string, DefinedKind<Tx>>): void {
    this.#kinds = kinds
    if (this.#isRunning) this.#ask()
  }

  notified(notice: string | undefined): void {
    if (notice?.startsWith(scheduleNotice('')) && this.#kinds.has(notice.slice(1))) this.#ask()
  }

  /** For a drain: returns a test of whether the ticks that are due now may still lack their jobs. */
  askForDrain(): () => boolean {
    if (this.#hasSchedules) this.#ask()
    const asked = this.#asked
    return () => this.#isRunning && this.#answered < asked
  }

  /** Resolves when the worker stops. */
  async run(lifecycle: Loop): Promise<void> {
    // Ticks would start jobs at moments that `explore` does not control.
    if (exploration.isRunning) return
    lifecycle.signal.addEventListener('abort', () => this.#wake.notify())
    this.#isRunning = true
    let awakeMs = performance.now()
    for (let failures = 0; lifecycle.state === 'running';) {
      const asked = this.#asked
      let sleepMs: number
      try {
        sleepMs = await this.#look(Math.min(WAITED_MS_MAX, performance.now() - awakeMs))
        this.#outage.answered()
        failures = 0
      } catch (error) {
        const isPassing = isOnceError(error) && error.retryable
        // The poll loop reports an outage too, and an application without schedules needs no second warning.
        if (this.#hasSchedules || !isPassing) this.#outage.failed(error)
        sleepMs = this.#hasSchedules ? lookAgainMs(++failures, this.#lookMs) : this.#lookMs
      }
      if (sleepMs === 0) continue
      this.#answered = asked
      await this.#wake.sleep(sleepMs)
      awakeMs = performance.now()
    }
    this.#isRunning = false
  }

  /** Starts one batch of each kind. @returns how long to sleep, milliseconds; 0 = more may be due. */
  async #look(waitedMs: number): Promise<number> {
    if (!this.#kinds.values().some(({ startDueTicks }) => startDueTicks)) return this.#lookMs
    const { rows = [], nowMs = 0 } = (await (await this.#engine.store.schedules?.())?.firstDue()) ?? {}
    const own = rows.filter(({ kind }) => this.#kinds.get(kind)?.startDueTicks)
    this.#hasSchedules = own.length > 0
    let sleepMs = this.#lookMs
    for (const { kind, dueAtMs } of own) {
      if (await this.#kinds.get(kind)?.moveSchedules?.()) sleepMs = 0
      if (dueAtMs > nowMs) sleepMs = Math.min(sleepMs, dueAtMs - nowMs)
      else sleepMs = (await this.#kinds.get(kind)?.startDueTicks?.(waitedMs)) ? 0 : Math.min(sleepMs, HELD_MS)
    }
    return sleepMs
  }

  #ask(): void {
    this.#asked += 1
    this.#wake.notify()
  }
}
