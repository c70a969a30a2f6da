/**
 * Warning throttle: decides when a failure that repeats is reported. The first occurrence is reported, later ones are counted and
 * summed up after a minute, after ten minutes, and then every hour.
 *
 * @module
 */

import { detached } from './detach-async-context.ts'
import type { WarningFacts } from './logger.ts'
import type { WarningCode } from './warning-code.ts'

const SUMMARY_MINUTES = [1, 10, 60] as const
/** Failures of one code that are followed separately. Further ones share one count. */
const FAILURES_MAX = 10
/** Recoveries that are reported between two summaries, so that a flapping connection does not fill the log. */
const RECOVERIES_MAX = 2
const OTHERS = '\0'

/** `ended`: with the code `recovered`, the code of the failure. */
export type Say = (code: WarningCode, message: string, count?: number, facts?: WarningFacts, ended?: string) => void

export class WarningThrottle {
  readonly #say: Say
  readonly #byCode: Map<string, Map<string, RepeatedFailure>> = new Map()

  constructor(say: Say) {
    this.#say = say
  }

  occurred(code: WarningCode, about: string, message: string, afterMs: number, facts?: WarningFacts): void {
    const failures = this.#byCode.get(code) ?? new Map<string, RepeatedFailure>()
    this.#byCode.set(code, failures)
    const name = failures.has(about) || makeRoom(failures) ? about : OTHERS
    const failure = failures.get(name) ?? new RepeatedFailure(code, this.#say)
    failures.set(name, failure)
    failure.occurred(
      name === OTHERS ? `${message} (further warnings "${code}" are counted together)` : message,
      afterMs,
      facts,
    )
  }

  recovered(code: WarningCode, about: string, message: string | undefined): boolean {
    return this.#byCode.get(code)?.get(about)?.recovered(message) ?? false
  }

  /** Reports the counts that wait for a summary, and drops the delayed reports. */
  end(): void {
    for (const failures of this.#byCode.values()) for (const failure of failures.values()) failure.end()
    this.#byCode.clear()
  }
}

function makeRoom(failures: Map<string, RepeatedFailure>): boolean {
  if (failures.size < FAILURES_MAX) return true
  for (const [about, failure] of failures) if (failure.isIdle) failures.delete(about)
  return failures.size < FAILURES_MAX
}

/** Its timers never keep the process alive. */
class RepeatedFailure {
  readonly #code: WarningCode
  readonly #say: Say
  #message = ''
  /** Of the last occurrence, until it is reported: an error may hold a whole request. */
  #facts: WarningFacts | undefined
  /** Whether the last line said that it fails. */
  #isReported = false
  #unreported = 0
  #summaries = 0
  #recoveries = 0
  /** A recovery that waits for the next summary. */
  #recovery: string | undefined
  #delay: NodeJS.Timeout | undefined
  #summary: NodeJS.Timeout | undefined

  constructor(code: WarningCode, say: Say) {
    this.#code = code
    this.#say = say
  }

  get isIdle(): boolean {
    return this.#delay === undefined && this.#summary === undefined
  }

  occurred(message: string, afterMs: number, facts: WarningFacts | undefined): void {
    this.#message = message
    this.#facts = facts
    this.#recovery = undefined
    if (this.#isReported && this.#summary !== undefined) this.#unreported++
    else if (afterMs === 0) this.#report()
    else this.#delay ??= detached(() => setTimeout(() => this.#report(), afterMs).unref())
  }

  recovered(message: string | undefined): boolean {
    this.#endDelay()
    this.#facts = undefined
    if (!this.#isReported) return false
    this.#recovery = message
    if (this.#recoveries < RECOVERIES_MAX) this.#reportRecovery()
    return true
  }

  end(): void {
    this.#endDelay()
    clearTimeout(this.#summary)
    if (this.#unreported > 0) this.#reportCount('until the close')
  }

  #endDelay(): void {
    clearTimeout(this.#delay)
    this.#delay = undefined
  }

  #report(): void {
    this.#endDelay()
    this.#isReported = true
    this.#summary ??= this.#planSummary()
    this.#sayFailure(this.#message)
  }

  #sayFailure(message: string, count?: number): void {
    const facts = this.#facts
    this.#facts = undefined
    this.#say(this.#code, message, count, facts)
  }

  #reportRecovery(): void {
    const [message, count] = [this.#recovery, this.#unreported]
    if (message === undefined) return
    this.#recovery = undefined
    this.#isReported = false
    this.#unreported = 0
    this.#recoveries++
    if (message === '') return
    const text = count === 0 ? message : `${message} (it failed ${moreTimes(count)})`
    this.#say('recovered', text, count === 0 ? undefined : count, undefined, this.#code)
  }

  #planSummary(): NodeJS.Timeout {
    const minutes = SUMMARY_MINUTES[this.#summaries++] ?? SUMMARY_MINUTES[2]
    return detached(() => setTimeout(() => this.#sumUp(minutes), minutes * 60_000).unref())
  }

  #sumUp(minutes: number): void {
    const goesOn = this.#unreported > 0
    this.#summary = goesOn ? this.#planSummary() : undefined
    if (!goesOn && !this.#isReported) this.#summaries = 0
    this.#reportCount(`in ${minutes} min`)
    this.#recoveries = 0
  }

  #reportCount(time: string): void {
    this.#reportRecovery()
    const count = this.#unreported
    this.#unreported = 0
    if (count > 0) this.#sayFailure(`${moreTimes(count)} ${time}: ${this.#message}`, count)
  }
}

function moreTimes(count: number): string {
  return count === 1 ? '1 more time' : `${count} more times`
}
