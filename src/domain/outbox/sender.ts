/**
 * Sender: hands rows to the broker and writes each answer into the window.
 *
 * @module
 */

import type { Publisher, PublishResult } from '../../contracts/broker/contract.ts'
import type { PendingRow } from '../../contracts/store/outbox.ts'
import { backoffMs } from '../../shared/waiting.ts'
import { toOutgoing } from './outgoing.ts'
import type { OwnLease } from './own-lease.ts'
import type { RelaySettings } from './relay-options.ts'
import type { Choice, Flight, Landing, Window } from './window.ts'

export interface SenderHost {
  readonly own: OwnLease
  readonly window: Window
  readonly publisher: Publisher
  /** Called for every confirmed message. */
  readonly confirmed: () => void
  /** A message was answered otherwise: there is something to do. */
  readonly changed: () => void
}

export class Sender {
  readonly #settings: RelaySettings
  readonly #host: SenderHost
  readonly #choice: Choice

  constructor(settings: RelaySettings, host: SenderHost) {
    this.#settings = settings
    this.#host = host
    this.#choice = {
      delayMs: (attempt) => backoffMs(attempt, settings.backoff),
      stopsKey: settings.stopsKey,
      patienceMs: settings.publishTimeoutMs * 0.9,
      now: () => performance.now(),
    }
  }

  /** @param suspect - It is the only one on its way; see `Flight`. */
  send(row: PendingRow, now: number, suspect?: boolean): void {
    this.transmit(row, this.#host.window.fly(row, now, suspect))
  }

  /** Sends a row that is in flight already. */
  transmit(row: PendingRow, flight: Flight): void {
    const message = toOutgoing(row)
    if (typeof message === 'string') return this.quarantine(flight, 'undecodable', message)
    this.#host.publisher.publish(message, (result: PublishResult) => {
      if (!this.#host.own.isLost) this.#answered(this.#host.window.answer(flight, result, this.#choice), 'invalid')
    })
  }

  /** It was not sent after all, and nobody is to blame. */
  unsent(flight: Flight): void {
    const { window } = this.#host
    this.#answered(window.answer(flight, { kind: 'disconnected', reason: 'not sent' }, this.#choice), 'invalid')
  }

  quarantine(flight: Flight, reason: 'undecodable' | 'poison', why: string): void {
    const stopsKey = this.#settings.stopsKey(flight.topic)
    this.#answered(this.#host.window.quarantine(flight, reason, why, stopsKey), reason)
  }

  #answered(landing: Landing | undefined, quarantine: 'invalid' | 'undecodable' | 'poison'): void {
    if (landing === undefined) return
    const { emit } = this.#settings
    const { lane } = this.#host.own.lease
    const { id: messageId, topic } = landing.flight
    switch (landing.kind) {
      case 'confirmed':
        this.#host.confirmed()
        return
      case 'parked': {
        const { reason, attempt, delayMs } = landing
        emit({ event: 'waiting', lane, messageId, topic, reason, attempt, delayMs })
        break
      }
      case 'quarantined':
        emit({ event: 'quarantined', lane, messageId, topic, reason: quarantine })
        break
      case 'lost':
        break
    }
    this.#host.changed()
  }
}
