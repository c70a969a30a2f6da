/**
 * Outage: reports that a worker or a schedule cannot use the database, and that it can again.
 *
 * Workers share their warnings, and so do schedules: twenty schedules must not write twenty lines.
 *
 * @module
 */

import { nameOfError } from '../../shared/error-name.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { WARN_AFTER_MS } from '../../shared/watchdog/slow-work-watchdog.ts'
import { watched } from '../../shared/watchdog/watch-promises-and-queues.ts'
import { blamesCopy } from './copied-database.ts'

const CODES = { Jobs: 'jobs-unavailable', Schedules: 'schedules-unavailable' } as const

export class Outage {
  readonly #subject: keyof typeof CODES
  readonly #reporter: Reporter
  readonly #unheard: Reporter
  /** The cause with which this outage began, for each reporter. */
  readonly #firstCauses: Map<Reporter, string> = new Map()
  #failures = 0
  #failure: string | undefined
  #isSilent = false

  /** @param unheard - Reports errors. It stays silent if the worker or schedule has `onEvent`, which gets them too. */
  constructor(subject: keyof typeof CODES, reporter: Reporter, unheard: Reporter) {
    this.#subject = subject
    this.#reporter = reporter
    this.#unheard = unheard
  }

  /** The code of the outage; undefined outside an outage. */
  get reason(): string | undefined {
    return this.#failure ?? (this.#isSilent ? 'STORE_UNAVAILABLE' : undefined)
  }

  /** Reports if the database leaves `asking` without an answer. */
  watched<T>(asking: Promise<T>): Promise<T> {
    return watched(asking, () => {
      if (this.#reporter.blamesHandlers()) return
      this.#isSilent = true
      asking.then(
        () => {
          this.#isSilent = false
        },
        () => {},
      )
      const next =
        'Check the connection settings, the free connections of the pool, and locks (on PostgreSQL in pg_stat_activity)'
      this.#report(this.#reporter, 'silent', `The database has not answered for ${WARN_AFTER_MS} ms. ${next}`)
    })
  }

  /** A single failure is not reported: an idle connection was closed, and the next try follows at once. */
  failed(error: unknown): void {
    this.#failures += 1
    if (this.#failures === 1) return
    if (this.#unheard.blamesHandlers(error)) return
    this.#failure = isOnceError(error) ? error.code : 'STORE_UNAVAILABLE'
    if (blamesCopy(this.#unheard, error)) return
    if (isOnceError(error)) this.#report(this.#unheard, nameOfError(error.cause ?? error), causeOf(error), error)
    else this.#report(this.#unheard, nameOfError(error), `${causeOf(error)}. Check the log of the database`, error)
  }

  answered(): void {
    this.#failures = 0
    this.#failure = undefined
    this.#isSilent = false
    for (const reporter of this.#firstCauses.keys()) {
      reporter.recovered(CODES[this.#subject], `${this.#subject} continue: the database is available again`)
    }
    this.#firstCauses.clear()
  }

  /** The first cause stands for the outage, so that one line ends it. Each later cause gets its own line. */
  #report(reporter: Reporter, cause: string, words: string, error?: unknown): void {
    const first = this.#firstCauses.get(reporter) ?? cause
    this.#firstCauses.set(reporter, first)
    reporter.failed(
      CODES[this.#subject],
      `${this.#subject} wait for the database. ${words}`,
      cause === first ? '' : cause,
      { error },
    )
  }
}
