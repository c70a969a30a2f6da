/**
 * Slow requests: decides whether a request that stands still waits for its handler or for the database.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { workInTransaction } from '../../domain/transaction/current-work.ts'
import { WARN_AFTER_MS, Watchdog } from '../../shared/watchdog/slow-work-watchdog.ts'
import { watched } from '../../shared/watchdog/watch-promises-and-queues.ts'
import type { Exchange } from '../exchange.ts'
import type { Policy } from '../policy.ts'

/** Further time for a commit or a probe, after the request has become overdue. */
const GRACE_MS = 1_000
const NO_OPERATION = '00000000-0000-0000-0000-000000000000'

export class SlowRequests<Tx, Req> {
  readonly #engine: Engine<Tx>
  readonly #policy: Policy<Req>
  #isProbing = false

  constructor(engine: Engine<Tx>, policy: Policy<Req>) {
    this.#engine = engine
    this.#policy = policy
  }

  /** The request is about to ask for its connection. */
  awaitsDatabase(exchange: Exchange<Tx, Req>): void {
    this.#policy.warnings.overload.arrives(exchange, this.#engine.store)
    this.#watchDatabase(exchange, WARN_AFTER_MS)
  }

  #watchDatabase(exchange: Exchange<Tx, Req>, afterMs: number): void {
    exchange.watch = new Watchdog(afterMs, () => {
      if (this.#policy.whenInProgress === 'wait' || this.#policy.serializeBy !== undefined) this.#probe(exchange)
      else this.#policy.warnings.stalled(exchange)
    })
  }

  awaitsHandler(exchange: Exchange<Tx, Req>): void {
    const { warnAfterMs, warnings } = this.#policy
    const work = workInTransaction()
    exchange.watch?.end()
    exchange.watch = new Watchdog(warnAfterMs, () => {
      // An effect reports its own provider.
      if (exchange.isInEffect?.() === true) exchange.watch?.restart()
      else if (exchange.produced?.() === undefined) this.#hangs(exchange)
      else if (work?.isLeftOpen?.() === true) warnings.leftOpen(exchange)
      else this.#watchDatabase(exchange, GRACE_MS)
    })
  }

  #hangs(exchange: Exchange<Tx, Req>): void {
    const { warnAfterMs, warnings } = this.#policy
    const { tally } = this.#engine.reporter.events
    if (exchange.watch) exchange.watch.onEnd = tally.hangs('route', warnings.routeOf(exchange), warnAfterMs)
    warnings.overdue(exchange, warnAfterMs)
  }

  /** The request may be waiting for another one with its key or name, so only a separate question shows a silent database. */
  #probe(exchange: Exchange<Tx, Req>): void {
    exchange.watch?.restart()
    if (this.#isProbing) return
    this.#isProbing = true
    // The request meets a failure too, and reports it.
    const ended = () => {
      this.#isProbing = false
    }
    const asking = this.#engine.store.operations.lookup(NO_OPERATION)
    watched(asking, () => this.#policy.warnings.stalled(exchange), GRACE_MS).then(ended, ended)
  }
}
