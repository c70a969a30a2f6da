/** Tickets: jobs that are refunded, cancelled, or started in bursts. Their number follows the kills, not the time. */
import { type CancelAnswer, type LiveKind, type LiveOp, rejected } from '../../src/index.ts'
import { pause } from '../../src/shared/waiting.ts'
import { type At, chargeEffect } from '../../test/support/scenes/charge.ts'
import type { FakeProvider } from '../../tools/testing/provider/index.ts'
import { refundOf, TICKET } from './names.ts'
import type { Application } from './stores/application.ts'

export interface Ticket {
  /** The delivery of its charge and its refund. */
  readonly pays?: 'keyed' | 'reconciled'
  readonly takesSeat?: boolean
  /** `waits`: until it is cancelled. `kills`: its first worker, a moment later. */
  readonly end?: 'soldOut' | 'waits' | 'kills'
}

export interface AskedTicket {
  readonly key: string
  readonly payload: Ticket
  /** The answer to its cancel. */
  cancel?: CancelAnswer
  /** Its start or its cancel had no answer when the run stopped waiting. */
  isGivenUp?: boolean
}

/** A cancel revokes the lease at once, so a stopped worker may still send its call when it continues. Milliseconds. */
const SETTLE_AFTER_MS = 5_000
const WAITS_MS = 600_000
const KILLS_WITHIN_MS = 20
/** Longest time from a start to its cancel, milliseconds. Most come much sooner. */
const CANCEL_WITHIN_MS = 1_000
/** A burst begins with jobs that have no step, so that workers prefetch the others on a slow machine too. */
const BURST = { everyKills: 5, withoutStep: 100, withStep: 40, cancelled: 0.15 }

/** The side of the workers. */
export function ticketHandler<Tx>(
  { note }: Application<Tx>,
  at: At,
): (op: LiveOp<Tx>, ticket: Ticket) => Promise<unknown> {
  return async (op, { pays, takesSeat, end }) => {
    if (pays !== undefined) {
      const call = (name: string, reference: string) =>
        op.effect(name, chargeEffect(at, { reference, delivery: pays, settleAfterMs: SETTLE_AFTER_MS }))
      await call('charge', op.key)
      op.onRejected('refund', () => call('refund', refundOf(op.key)))
    }
    if (takesSeat) {
      const step = (seat: 'taken' | 'freed') => op.transaction(seat, ({ tx }) => note(tx, { key: op.key, seat }))
      await step('taken')
      op.onRejected('free', () => step('freed'))
    }
    if (end === 'waits') await pause(WAITS_MS, op.signal)
    if (end === 'kills' && op.fence === 1n) {
      setTimeout(() => process.kill(process.pid, 'SIGKILL'), Math.random() * KILLS_WITHIN_MS)
    }
    return end === 'soldOut' ? rejected({ code: 'SOLD_OUT' }) : {}
  }
}

interface BuyersOptions {
  readonly kind: Pick<LiveKind<unknown, Ticket, unknown>, 'startMany' | 'cancel'>
  readonly provider: Pick<FakeProvider, 'count'>
  readonly random: () => number
  /** Whether the run has stopped waiting for unfinished work. */
  readonly givesUp: () => boolean
}

/** The side of the callers. */
export class Buyers {
  readonly asked: AskedTicket[] = []
  readonly #options: BuyersOptions
  readonly #running: Promise<void>[] = []

  constructor(options: BuyersOptions) {
    this.#options = options
  }

  /** Starts the tickets that belong to one kill. */
  buy(kill: number): void {
    const { random } = this.#options
    const paid = (): Ticket => ({ pays: random() < 0.5 ? 'keyed' : 'reconciled', takesSeat: true })
    const tickets = [paid(), { ...paid(), end: kill % 4 === 0 ? 'waits' : 'soldOut' } as const]
    this.#start(`t${kill}`, tickets, ({ end }) => end === 'waits' || random() < 0.5)
    if (kill % BURST.everyKills === 0) this.burst(`b${kill}`, kill % (2 * BURST.everyKills) !== 0)
  }

  burst(name: string, kills: boolean): void {
    const { random } = this.#options
    const burst: Ticket[] = [
      ...Array.from({ length: BURST.withoutStep }, () => ({})),
      kills ? { end: 'kills' } : {},
      ...Array.from({ length: BURST.withStep }, () => ({ takesSeat: true })),
    ]
    this.#start(name, burst, ({ takesSeat = false }) => takesSeat && random() < BURST.cancelled)
  }

  async ended(): Promise<void> {
    await Promise.all(this.#running)
  }

  #start(name: string, tickets: readonly Ticket[], isCancelled: (ticket: Ticket) => boolean): void {
    const { kind, provider, random } = this.#options
    const asked = tickets.map((payload, n): AskedTicket => ({ key: `${name}-${n}`, payload }))
    this.asked.push(...asked)
    const started = this.#until(asked, () =>
      kind.startMany(asked.map(({ key, payload }) => ({ scope: TICKET, key, payload }))),
    )
    this.#running.push(started)
    for (const one of asked.filter(({ payload }) => isCancelled(payload))) {
      const { key, payload } = one
      const afterCharge = payload.end === 'waits' || (payload.pays !== undefined && random() < 0.5)
      const afterMs = random() ** (payload.end === 'waits' ? 1 : 4) * CANCEL_WITHIN_MS
      const cancel = async () => {
        await started
        if (afterCharge) await this.#until([], async () => provider.count(key) > 0)
        await pause(afterMs)
        await this.#until([one], async () => (one.cancel = await kind.cancel({ scope: TICKET, key })) !== 'busy')
      }
      this.#running.push(cancel())
    }
  }

  /** Repeats a call that returns false or fails, as it does while the database is away. */
  async #until(tickets: readonly AskedTicket[], call: () => Promise<unknown>): Promise<void> {
    while ((await call().catch(() => pause(200).then(() => false))) === false) {
      if (this.#options.givesUp()) {
        for (const ticket of tickets) ticket.isGivenUp = true
        return
      }
      await pause(10)
    }
  }
}
