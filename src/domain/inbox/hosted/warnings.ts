/**
 * The warnings that an inbox has and a consumer has not.
 *
 * @module
 */

import type { WaitingEntry } from '../../../contracts/store/inbox/inbox-store.ts'
import { causeOf } from '../../../shared/error-text.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { isAmong, pausesIn } from '../../standstill/pauses.ts'
import type { ConsumerHost } from '../options.ts'
import type { ConsumerSettings } from '../settings.ts'

const LOOK_EVERY_MS = 60_000
const ROWS_MAX = 200
const ROW_OVERDUE_MS = 600_000
const MARKS_OVERDUE_MS = 86_400_000

type Settings = Pick<ConsumerSettings<unknown>, 'consumer' | 'graceMs' | 'stopKeyOnWaiting'>
type Host = Pick<ConsumerHost<unknown>, 'store' | 'engine' | 'nowMs'>

export class InboxWarnings {
  readonly #reporter: Reporter
  readonly #subject: string
  readonly #settings: Settings
  readonly #host: Host
  /** By the wall clock, because the monotonic one may stand still in a frozen process. */
  #lookedAtMs = 0

  constructor(reporter: Reporter, subject: string, settings: Settings, host: Host) {
    this.#reporter = reporter
    this.#subject = subject
    this.#settings = settings
    this.#host = host
  }

  /** A wrapper passes only the id of a failed message on to its host. */
  failed(error: unknown): void {
    const message = `${this.#subject} did not apply a message, which its host must deliver again: ${causeOf(error)}`
    this.#reporter.failed('inbox-failed', message, this.#subject, { error })
  }

  /** Warns if no schedule calls `drain`. Never rejects, because the messages of the call are settled. */
  async lookForOverdue(): Promise<void> {
    if (!this.#reporter.isHeard || Math.abs(Date.now() - this.#lookedAtMs) < LOOK_EVERY_MS) return
    this.#lookedAtMs = Date.now()
    const overdue = await this.#overdue().catch(() => undefined)
    if (overdue === undefined) return
    const message = `${this.#subject} has ${overdue}. Call inbox.drain() on a schedule, such as every minute`
    this.#reporter.failed('inbox-not-drained', message, this.#subject)
  }

  async #overdue(): Promise<string | undefined> {
    const { store, engine, nowMs = Date.now } = this.#host
    const { consumer, graceMs } = this.#settings
    const rows = this.#runnable(await store.listWaiting({ consumer, limit: ROWS_MAX }))
    if (rows.some(({ dueAt }) => nowMs() - dueAt.getTime() > ROW_OVERDUE_MS)) {
      if (engine && isAmong(await pausesIn(engine.store), { part: 'consumer', name: consumer })) return undefined
      return `messages that have been due for more than ${ROW_OVERDUE_MS / 60_000} minutes`
    }
    return (await store.overdueMarksMs(graceMs)) > MARKS_OVERDUE_MS ? 'expired marks that are not deleted' : undefined
  }

  /** `drain` leaves the others alone: those without a handler or in quarantine, and those after a waiting message of their key. */
  #runnable(rows: readonly WaitingEntry[]): readonly WaitingEntry[] {
    const keys = new Set<string | undefined>()
    return rows.filter(({ orderingKey, reason }) => {
      const isFirst = !keys.has(orderingKey)
      if (orderingKey !== undefined && this.#settings.stopKeyOnWaiting) keys.add(orderingKey)
      return isFirst && reason !== 'no-handler' && reason !== 'quarantined'
    })
  }
}
