/**
 * State of a fake provider as its control sees it, in the same process and over HTTP.
 *
 * @module
 */

import { FaultScript, type ProviderFault, type SeededFaults } from './fault.ts'
import { type ProviderEffect, ProviderLedger, type ProviderRequest } from './ledger.ts'
import { Waiters } from './wait-until.ts'

/** A request that is held open. */
export interface HeldRequest {
  readonly request: number
  readonly reference: string | undefined
  readonly key: string | undefined
}

/** The state of the provider. The arrays change; copy them to keep their contents. */
export interface ProviderState {
  /** Effects that really happened, oldest first. */
  readonly effects: readonly ProviderEffect[]
  /** The last 100_000 requests, oldest first. */
  readonly requests: readonly ProviderRequest[]
  readonly held: readonly HeldRequest[]
  /** The provider's clock, milliseconds since 1970. */
  readonly now: number
}

/** Selects held requests. Default: all. */
export interface HeldFilter {
  readonly reference?: string | undefined
  readonly key?: string | undefined
}

export class Provider {
  readonly ledger: ProviderLedger = new ProviderLedger()
  readonly script: FaultScript
  readonly waiters: Waiters = new Waiters()
  readonly #held = new Map<HeldRequest, () => void>()

  constructor(seeded: SeededFaults | undefined) {
    this.script = new FaultScript(seeded)
  }

  get state(): ProviderState {
    const { effects, requests, now } = this.ledger
    return { effects, requests, held: [...this.#held.keys()], now }
  }

  count(reference: string | undefined): number {
    return reference === undefined ? this.ledger.effects.length : this.ledger.withReference(reference).length
  }

  fault(fault: ProviderFault): void {
    this.script.add(fault)
  }

  advance(ms: number): void {
    if (!Number.isSafeInteger(ms) || ms < 0) throw new TypeError('advance takes whole milliseconds from 0')
    this.ledger.advance(ms)
    this.waiters.changed()
  }

  forget(key: string | undefined): void {
    if (key === undefined) this.ledger.keys.clear()
    else this.ledger.keys.delete(key)
    this.waiters.changed()
  }

  hold(held: HeldRequest): Promise<void> {
    return new Promise((resolve) => {
      this.#held.set(held, resolve)
      this.waiters.changed()
    })
  }

  release({ reference, key }: HeldFilter): number {
    let count = 0
    for (const [held, resolve] of this.#held) {
      if (reference !== undefined && held.reference !== reference) continue
      if (key !== undefined && held.key !== key) continue
      this.#held.delete(held)
      count += 1
      resolve()
    }
    this.waiters.changed()
    return count
  }
}
