/**
 * Connection warnings: the warnings of a relay or consumer about its database and its broker.
 *
 * @module
 */

import type { Broker } from '../../contracts/broker/contract.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { WarningCode } from '../../shared/warning-code.ts'
import { WARN_AFTER_MS, Watchdog } from '../../shared/watchdog/slow-work-watchdog.ts'
import { watchOldest } from '../../shared/watchdog/watch-promises-and-queues.ts'
import { blamesCopy } from './copied-database.ts'

export interface Reporters {
  /** For failures that the part's `onEvent` does not get. */
  readonly always: Reporter
  readonly unlessHeard: Reporter
}

export interface Part {
  /** Starts a sentence. Parts with the same subject share their warnings. */
  readonly subject: string
  readonly databaseCode: WarningCode
  readonly brokerCode: WarningCode
}
const CHECK_BROKER = 'Check that the broker is running, and its host and port'
/** An outage ends after this long without a failure: some statements may work while others keep failing. */
const CALM_MS = 2_500
/** RabbitMQ may close a connection in a clean start, if relay and consumer declare the same new queue at once. */
const RECONNECT_GRACE_MS = 2_000
const REMIND_MS = 30_000
const NAME_CHARS_MAX = 120

export function reportersOf(reporter: Reporter, onEvent: unknown): Reporters {
  return { always: reporter, unlessHeard: reporter.unlessHeardBy(onEvent) }
}

/** A topic or type in a sentence. Its sender chooses it, so it must not push the next step out of the line. */
export function quoted(name: string): string {
  return JSON.stringify(name.slice(0, NAME_CHARS_MAX))
}

export function adviceOf(broker: Pick<Broker, 'advise'>, reason: string): string {
  return broker.advise?.(reason) ?? CHECK_BROKER
}

export class ConnectionWarnings {
  readonly #reporters: Reporters
  readonly #subject: string
  readonly #adapter: Pick<Broker, 'advise'>
  readonly #database: ReportedOutage
  readonly #broker: ReportedOutage
  #reminder: Watchdog | undefined

  constructor(reporters: Reporters, { subject, databaseCode, brokerCode }: Part, adapter: Pick<Broker, 'advise'>) {
    this.#reporters = reporters
    this.#subject = subject
    this.#adapter = adapter
    this.#database = new ReportedOutage(databaseCode, `${subject} can use the database again`)
    this.#broker = new ReportedOutage(brokerCode, `${subject} can use the broker again`)
  }

  databaseFailed(error: unknown, to: keyof Reporters = 'unlessHeard'): void {
    if (this.#reporters[to].blamesHandlers(error) || blamesCopy(this.#reporters[to], error)) return
    const cause = isOnceError(error) ? error.message : `${causeOf(error)}. Check the log of the database`
    const message = `${this.#subject} cannot use the database and keeps trying: ${cause}`
    this.#database.failed(this.#reporters[to], isOnceError(error) ? error.hint : '', message, error)
  }

  databaseAnswered(): void {
    this.#database.works()
  }

  /** @param question - Returns the statement that is on its way, if there is one. */
  watchDatabase(signal: AbortSignal, question: () => unknown): void {
    watchOldest(signal, question, () => this.databaseIsSilent())
  }

  databaseIsSilent(): void {
    if (this.#reporters.always.blamesHandlers()) return
    const cause = `${this.#subject} has waited ${WARN_AFTER_MS / 1_000} s for the database`
    const step = 'Check its host and port, its locks, and that the pool has a free connection'
    this.#database.failed(this.#reporters.always, step, `${cause}. ${step}`)
  }

  /** @param effect - Follows the subject, for example `cannot publish`. */
  brokerFailed(effect: string, reason: string, to: keyof Reporters = 'unlessHeard'): void {
    const step = adviceOf(this.#adapter, reason)
    const afterMs = step === CHECK_BROKER ? RECONNECT_GRACE_MS : 0
    this.#brokerFails(this.#reporters[to], step, `${this.#subject} ${effect}: ${reason}. ${step}`, afterMs)
  }

  brokerIsSilent(effect: string, step: string = CHECK_BROKER, silentMs: number = WARN_AFTER_MS): void {
    const cause = `${this.#subject} ${effect}: the broker has not answered for ${silentMs / 1_000} s`
    this.#brokerFails(this.#reporters.always, CHECK_BROKER, `${cause}. ${step}`)
  }

  /** Drops a failure of the broker that is not reported yet, because the connection is back or the part stops. */
  forgiveBroker(): void {
    this.#reminder?.end()
    this.#broker.end(undefined)
  }

  brokerWorks(): void {
    this.#reminder?.end()
    this.#broker.works()
  }

  brokerWarns(warning: string | undefined): void {
    if (warning === undefined) return
    const message = `${this.#subject}: ${warning}`
    // A count that grows is not a new cause.
    this.#reporters.always.report('broker-setup', message, this.#subject + warning.replaceAll(/\d/g, ''))
  }

  notReleased(error: unknown): void {
    const effect = 'could not hand back its messages, so other processes take them only after leaseMs'
    this.#reporters.always.failed('messages-not-released', `${this.#subject} ${effect}: ${causeOf(error)}`, '', {
      error,
    })
  }

  /** An adapter reports only changes of its state, so an outage that stays the same is counted here for the summaries. */
  #brokerFails(reporter: Reporter, step: string, message: string, afterMs = 0): void {
    this.#reminder?.end()
    this.#reminder = new Watchdog(REMIND_MS, () => this.#brokerFails(reporter, step, message))
    this.#broker.failed(reporter, step, message, undefined, afterMs)
  }
}

/** Failures that need the same next step count as one cause. */
class ReportedOutage {
  readonly #code: WarningCode
  readonly #recovery: string
  readonly #causes: Map<string, Set<Reporter>> = new Map()
  #failedAt = 0

  constructor(code: WarningCode, recovery: string) {
    this.#code = code
    this.#recovery = recovery
  }

  failed(reporter: Reporter, step: string, message: string, error?: unknown, afterMs = 0): void {
    const about = this.#recovery + step
    this.#failedAt = performance.now()
    this.#causes.set(about, (this.#causes.get(about) ?? new Set<Reporter>()).add(reporter))
    reporter.failed(this.#code, message, about, { error }, afterMs)
  }

  works(): void {
    if (this.#causes.size === 0 || performance.now() < this.#failedAt + CALM_MS) return
    this.end(this.#recovery)
    this.#causes.clear()
  }

  end(message: string | undefined): void {
    let line = message
    for (const [about, reporters] of this.#causes) {
      for (const reporter of reporters) {
        // One line ends all causes.
        if (reporter.recovered(this.#code, line, about) && reporter.isHeard) line &&= ''
      }
    }
  }
}
