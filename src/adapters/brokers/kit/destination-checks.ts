/**
 * Destination checks: repeats the check of each destination that takes messages. No message waits for it, and its errors are ignored.
 *
 * @module
 */

import { requestWithin } from './bounded-wait.ts'
import type { Session } from './reconnecting-link.ts'

export type Check = (address: string, session: Session) => Promise<unknown>

const REST_MS = 60_000
const TIMEOUT_MS = 30_000

export class DestinationChecks {
  readonly #check: Check
  readonly #session: Session
  readonly #dueAtMs: Map<string, number> = new Map()
  /** One check runs at a time, because checks and messages may share the sockets of a client. */
  #last: Promise<void> = Promise.resolve()

  constructor(check: Check, session: Session) {
    this.#check = check
    this.#session = session
  }

  published(address: string): void {
    if (performance.now() < (this.#dueAtMs.get(address) ?? 0)) return
    this.#dueAtMs.set(address, Number.POSITIVE_INFINITY)
    this.#last = this.#last.then(() => this.#run(address))
  }

  async #run(address: string): Promise<void> {
    const session = this.#session
    const check = (signal: AbortSignal) => this.#check(address, { ...session, signal })
    await requestWithin(TIMEOUT_MS, session.signal, check).catch(() => {})
    this.#dueAtMs.set(address, performance.now() + REST_MS)
  }
}
