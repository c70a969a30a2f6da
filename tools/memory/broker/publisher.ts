/**
 * Publisher of the in-process broker: routes at once, answers later, settles everything when the link goes down.
 *
 * @module
 */

import { settleSoon, type Ticket, Unconfirmed } from '../../../src/adapters/brokers/kit/unconfirmed.ts'
import { ConditionWaiters } from '../../../src/contracts/broker/condition-waiters.ts'
import type {
  ConnectionState,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
} from '../../../src/contracts/broker/contract.ts'
import type { MemoryLink } from './link.ts'

export class MemoryPublisher implements Publisher {
  readonly #link: MemoryLink
  readonly #route: (message: OutgoingMessage) => PublishResult
  readonly #options: PublisherOptions
  readonly #unwatch: () => void
  readonly #unconfirmed: Unconfirmed<Ticket>
  readonly #gate = new ConditionWaiters()
  #closed = false

  constructor(link: MemoryLink, route: (message: OutgoingMessage) => PublishResult, options: PublisherOptions) {
    this.#link = link
    this.#route = route
    this.#options = options
    this.#unconfirmed = new Unconfirmed(options.publishTimeoutMs, () => {})
    this.#unwatch = link.watch((state) => this.#onState(state))
  }

  get state(): ConnectionState {
    return this.#closed ? { kind: 'closed', reason: 'closed by its user' } : this.#link.state
  }

  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void {
    const { state } = this
    if (state.kind !== 'open') return settleSoon(settled, { kind: 'disconnected', reason: state.reason })
    const result = this.#route(message)
    const ticket = { settled, deadlineMs: this.#unconfirmed.deadlineMs }
    this.#unconfirmed.add(ticket)
    this.#link.answer(() => this.#unconfirmed.settle(ticket, result))
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#gate.until(() => {
      if (this.#closed) throw new Error('the publisher is closed')
      return this.#link.state.kind === 'open'
    }, signal)
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    await this.#unconfirmed.emptied()
    this.#unwatch()
    this.#gate.wake()
  }

  #onState(state: ConnectionState): void {
    if (state.kind === 'closed') this.#unconfirmed.settleAll({ kind: 'disconnected', reason: state.reason })
    this.#options.onState?.(state)
    this.#gate.wake()
  }
}
