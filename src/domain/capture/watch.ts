/**
 * Capture watch: warns if Debezium does not get this process's messages, and inserts those again that the store has kept meanwhile.
 *
 * The first check starts with the first message, not after its commit: a script may end its pool then. Later messages only
 * set a flag. During a gap the checks go on without messages, so that kept ones do not wait for the next.
 *
 * @module
 */

import type { CaptureStore, Slot } from '../../contracts/store/outbox/debezium-capture.ts'
import type { OutboxStore } from '../../contracts/store/outbox/outbox-store.ts'
import { mayCheckInBackground } from '../../shared/background-checks-allowed.ts'
import { detached } from '../../shared/detach-async-context.ts'
import { causeOf } from '../../shared/error-text.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { Registry } from '../../shared/running-parts.ts'
import { Watchdog } from '../../shared/watchdog/slow-work-watchdog.ts'

/** Pause between two checks. */
const REST_MS = 30_000
const LOST = 'Messages that it had not read before may be lost'

/** Sentences with the cause and the next step, if Debezium may not get new messages. */
export async function gapOf(store: OutboxStore, slot: Slot): Promise<string | undefined> {
  if (store.capture !== undefined) return await store.capture.gap(slot)
  return slot.isOnStandby ? undefined : await store.captureGap?.(slot.name)
}

export class CaptureWatch {
  readonly slot: Slot
  readonly #store: OutboxStore
  readonly #reporter: Reporter
  readonly #registry: Registry
  #isResting = false
  #hasAdded = false
  /** A check has found a gap, or has not finished with the kept messages. */
  #isUnsettled = false

  constructor(store: OutboxStore, slot: Slot, reporter: Reporter, registry: Registry) {
    this.#store = store
    this.slot = slot
    this.#reporter = reporter
    this.#registry = registry
  }

  added(): void {
    this.#hasAdded = true
    if (!this.#isResting) this.#round()
  }

  /** Never rejects: callers get the errors of an outage themselves. */
  async check(): Promise<void> {
    await this.#check(false)
    if (this.#isUnsettled && !this.#isResting) this.#rest()
  }

  #round(): void {
    const hasAdded = this.#hasAdded
    this.#hasAdded = false
    if (this.#rest()) void detached(() => this.#check(hasAdded))
  }

  /** False if this process makes no checks by itself. */
  #rest(): boolean {
    this.#isResting = true
    if (!mayCheckInBackground() || this.#registry.isClosing) return false
    new Watchdog(REST_MS, () => {
      this.#isResting = false
      if (this.#hasAdded || this.#isUnsettled) this.#round()
    })
    return true
  }

  async #check(hasAdded: boolean): Promise<void> {
    try {
      const gap = await gapOf(this.#store, this.slot)
      const { capture } = this.#store
      if (gap !== undefined) {
        this.#isUnsettled = true
        return this.#reporter.failed('not-captured', `Debezium may not get new messages. ${LOST}. ${gap}`)
      }
      const inserted = capture === undefined ? 0 : await this.#insertKept(capture)
      const again = `${inserted} kept messages were inserted again`
      // The gap lay between two checks, or before this process started.
      if (inserted > 0 && !this.#isUnsettled) {
        this.#reporter.failed('not-captured', `Debezium has lacked its slot or publication for a while. ${LOST}`)
      }
      this.#reporter.recovered('not-captured', `Debezium gets new messages again, and ${again}`)
      // An open transaction may still commit a kept message.
      this.#isUnsettled = inserted > 0
      if (capture !== undefined) await this.#judgeConnector(capture, hasAdded)
    } catch {
      // The next message or round starts another check.
    }
  }

  async #insertKept(capture: CaptureStore): Promise<number> {
    let inserted = 0
    try {
      for (let count = 1; count > 0 && !this.#registry.isClosing; inserted += count) {
        count = await capture.insertKept(this.slot)
      }
      return inserted
    } catch (error) {
      const message = `The messages that were kept for Debezium cannot be inserted again. ${causeOf(error)}`
      if (this.#isUnsettled) this.#reporter.failed('not-captured', message, '', { error })
      throw error
    }
  }

  async #judgeConnector(capture: CaptureStore, hasAdded: boolean): Promise<void> {
    await capture.note(this.slot, hasAdded)
    const { stopped } = await capture.state(1)
    const name = stopped.find((slot) => slot.name === (this.slot.name ?? slot.name))?.name
    if (name === undefined) return void this.#reporter.recovered('connector-stopped', 'Debezium reads its slot again')
    const cause = `Debezium does not read its slot "${name}", so messages wait in the database's log`
    this.#reporter.failed('connector-stopped', `${cause}. Read the status of its connector, and restart it`)
  }
}
