/**
 * Consumer: its life. It starts, pauses while the store cannot be asked, tells how it is, and stops.
 *
 * A message's way through it is in ./dispatcher.ts.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import type { ConnectionState, Subscription } from '../../contracts/broker/contract.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { tell } from '../../shared/listener.ts'
import { integerOption, refuseBound, signalOption, waitOptions } from '../../shared/options.ts'
import { bounded, lookAgainMs, pause } from '../../shared/waiting.ts'
import { Dispatcher } from './dispatcher.ts'
import { kindOfError } from './envelope.ts'
import type { ConsumerReport } from './events.ts'
import type { Consumer, ConsumerDrainOptions, ConsumerHealth, ConsumerHost } from './options.ts'
import type { ConsumerSettings } from './settings.ts'

/** Between two looks of a drain while the store cannot be asked, at least. */
const DRAIN_PAUSE_MS = 20
const BUSY_PAUSE_MS = 100
const CLOSE_BOUND_MS = 10_000

export class ConsumerShell<Tx> implements Consumer {
  readonly #settings: ConsumerSettings<Tx>
  readonly #store: ConsumerHost<Tx>['store']
  readonly #flow: Dispatcher<Tx>
  /** Aborts waits of our own. */
  readonly #stopping = new AbortController()
  #state: ConsumerHealth['state'] = 'idle'
  #reason: string | undefined
  #warning: string | undefined
  #subscription: Subscription | undefined
  /** Of `stop`, which ends once however often it is called. */
  #ended: Promise<void> | undefined

  constructor(settings: ConsumerSettings<Tx>, host: ConsumerHost<Tx>) {
    // Each of `concurrency` works may wait with it, which is no leak.
    setMaxListeners(0, this.#stopping.signal)
    this.#settings = settings
    this.#store = host.store
    this.#flow = new Dispatcher(settings, host, {
      emit: (event) => this.#emit(event),
      acknowledge: (deliveries) => this.#subscription?.ack(deliveries) ?? 0,
      trouble: (error) => this.#onTrouble(error),
      stopping: this.#stopping.signal,
    })
  }

  async start(signal?: AbortSignal): Promise<void> {
    if (this.#state !== 'idle')
      throw new TypeError('this consumer was already started; create a new one with once.consumer()')
    signalOption('the signal of consumer.start', signal)
    signal?.throwIfAborted()
    this.#become('starting')
    try {
      const abort = AbortSignal.any([this.#stopping.signal, ...(signal === undefined ? [] : [signal])])
      await this.#untilTheStoreIsThere(abort)
      this.#subscription = await this.#settings.source.subscribe(
        {
          prefetch: this.#settings.prefetch,
          onDelivery: (delivery) => this.#flow.deliver(delivery),
          onState: (state) => this.#onState(state),
          onLost: (deliveries) => this.#flow.lose(deliveries),
        },
        abort,
      )
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#become('idle')
      throw error
    }
    // Stopped meanwhile: nobody else knows of the subscription, and it would keep its messages.
    if (this.#stopping.signal.aborted) return await closed(this.#subscription)
    this.#onState(this.#subscription.state)
    this.#flow.start()
  }

  async drain(options?: ConsumerDrainOptions | AbortSignal): Promise<void> {
    const { signal, quietMs: given } = waitOptions('consumer.drain', options, ['quietMs', 'signal'])
    const quietMs = integerOption('quietMs', given, { min: 0, max: 3_600_000, default: 100 })
    while (this.#state !== 'stopped') {
      await this.#becomesIdle(signal)
      const before = this.#flow.lastSettledMs
      const claimed = await this.#flow.fetchDue()
      await pause(claimed === undefined ? Math.max(quietMs, DRAIN_PAUSE_MS) : quietMs, signal)
      signal?.throwIfAborted()
      if (claimed === 0 && this.#flow.isIdle && before === this.#flow.lastSettledMs) return
    }
  }

  async stop(...given: readonly never[]): Promise<void> {
    refuseBound('consumer.stop', given, 'set stopTimeoutMs of once.consumer instead')
    if (this.#state === 'idle') this.#state = 'stopped'
    if (this.#state !== 'stopped') this.#ended ??= this.#end()
    await this.#ended
  }

  async #end(): Promise<void> {
    this.#become('stopping')
    this.#stopping.abort()
    const subscription = this.#subscription
    await bounded(Promise.allSettled([subscription?.stop(), this.#flow.stopFetching()]), CLOSE_BOUND_MS)
    await this.#flow.end(this.#settings.stopTimeoutMs)
    await closed(subscription)
    this.#become('stopped')
    this.#flow.close()
  }

  /** Looks for waiting messages now instead of at the next poll. */
  wake(): void {
    this.#flow.wake()
  }

  health(): ConsumerHealth {
    const { queued, running, lastSettledMs } = this.#flow
    return {
      state: this.#state,
      reason: this.#reason,
      warning: this.#warning,
      queued,
      running,
      idleMs: lastSettledMs === undefined ? undefined : performance.now() - lastSettledMs,
    }
  }

  async #becomesIdle(signal?: AbortSignal): Promise<void> {
    while (!this.#flow.isIdle && this.#state !== 'stopped') {
      signal?.throwIfAborted()
      await this.#flow.maybeIdle(signal)
    }
  }

  // ---- when the broker or the store cannot be reached

  #onState(state: ConnectionState): void {
    if (this.#stopping.signal.aborted) return
    if (state.kind === 'open') {
      this.#warning = state.warning
      if (!this.#flow.isHeld) this.#become('running')
    } else if (!this.#flow.isHeld) {
      this.#become('disconnected', state.reason)
    }
  }

  #onTrouble(error: unknown): void {
    if (this.#flow.isHeld || this.#stopping.signal.aborted) return
    this.#flow.hold()
    if (error instanceof OnceError && error.code === 'TOO_BUSY') {
      void pause(BUSY_PAUSE_MS, this.#stopping.signal).then(() => this.#goOn())
      return
    }
    this.#become('paused', `the store cannot be asked (${kindOfError(error)})`)
    void this.#untilTheStoreAnswers()
  }

  /** Nothing is taken, nothing is acknowledged, and nothing is counted meanwhile. (B67) */
  async #untilTheStoreAnswers(): Promise<void> {
    const { signal } = this.#stopping
    await this.#subscription?.pause().catch(() => {})
    for (let round = 1; !signal.aborted; round += 1) {
      await pause(lookAgainMs(round, this.#settings.due.pollMs), signal)
      if (signal.aborted) return
      try {
        await this.#probe()
        break
      } catch (error) {
        this.#become('paused', `the store cannot be asked (${kindOfError(error)})`)
      }
    }
    if (signal.aborted) return
    await this.#subscription?.resume().catch(() => {})
    this.#goOn()
  }

  #goOn(): void {
    this.#flow.goOn()
    if (this.#subscription !== undefined) this.#onState(this.#subscription.state)
  }

  /** A database without our tables, or a standby, is told to whoever starts, not in the log of a paused consumer. */
  async #untilTheStoreIsThere(signal: AbortSignal): Promise<void> {
    for (let round = 1; ; round += 1) {
      try {
        await this.#probe()
        return
      } catch (error) {
        signal.throwIfAborted()
        if (!isOnceError(error) || !error.retryable) throw error
        this.#become('paused', `the store cannot be asked (${kindOfError(error)})`)
      }
      await pause(lookAgainMs(round, this.#settings.due.pollMs), signal)
      signal.throwIfAborted()
    }
  }

  async #probe(): Promise<void> {
    await this.#store.lookup([this.#settings.probe])
  }

  #become(state: ConsumerHealth['state'], reason?: string): void {
    if (this.#state === state && this.#reason === reason) return
    this.#state = state
    this.#reason = reason
    this.#emit({ event: 'state', consumer: this.#settings.name, state, reason })
  }

  #emit(event: ConsumerReport): void {
    tell(this.#settings.onEvent, event)
  }
}

async function closed(subscription: Subscription | undefined): Promise<void> {
  if (subscription !== undefined) await bounded(Promise.allSettled([subscription.close()]), CLOSE_BOUND_MS)
}
