/**
 * Buffer: collects the rows of `outbox.add` for one work. They are inserted with its COMMIT, and never after a
 * rollback.
 *
 * Nothing is sent to the database by `add` itself, so a work that adds in a loop pays one statement, and a message
 * can neither be committed alone nor leave before its work (I6, B41).
 *
 * @module
 */

import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'
import { OnceError } from '../../shared/errors.ts'
import { usedLate } from '../../shared/used-after-end.ts'
import { type EventIds, type Message, toRow } from './message.ts'
import type { OutboxLimits } from './options.ts'
import { withTraceHeaders } from './trace-headers.ts'

/** Adds messages to a transaction. */
export interface Outbox {
  /**
   * Adds one or more messages to the transaction. They are published after it commits, by default at least once, and
   * never if it rolls back. If you roll back a transaction or savepoint of your own around the call, they are dropped too. If they
   * could belong to other code that ran meanwhile, the work fails instead.
   *
   * @returns The id of the message, or the ids in order.
   * @throws {TypeError} A message is invalid, or `messagesMax` or `bytesMax` is exceeded.
   * @throws {OnceError} NOT_A_TRANSACTION if the work has already ended, or the caller has outlived a rollback.
   * @example
   * await outbox.add({ topic: 'order.created.v1', orderingKey: order.id, payload: { orderId: order.id } })
   */
  add(message: Message): Promise<string>
  add(messages: readonly Message[]): Promise<string[]>
}

/** The application's own transactions that a caller runs in (../transaction/inner-transaction.ts). */
type Owners = readonly object[] | undefined

/** What the async context says about the caller of `add`. */
export interface Callers {
  owners(): Owners
  /** Throws if the caller has outlived a rollback. */
  admit(): void
}

/** Collects the messages of one work. */
export class OutboxBuffer {
  /** The user's side. */
  readonly outbox: Outbox
  /** Counts the rows, also those that were dropped. */
  added = 0
  readonly ids: EventIds | undefined
  readonly #limits: OutboxLimits
  readonly #operationId: string | undefined
  readonly #callers: Callers | undefined
  readonly #rows: OutboxRow[] = []
  /** For each row: the count of `added` before it, its size without trace headers, and its owners. */
  readonly #origins: { readonly addedBefore: number; readonly bytes: number; readonly owners: Owners }[] = []
  /** The transactions that are over and undone, and whether a later message in their context is provably theirs. */
  #undone: Map<object, boolean> | undefined
  #hasRowInDoubt = false
  #bytes = 0
  #ended = false

  constructor(limits: OutboxLimits, operationId?: string, callers?: Callers, ids?: EventIds) {
    this.ids = ids
    this.#callers = callers
    this.#limits = limits
    this.#operationId = operationId
    this.outbox = { add: this.#add.bind(this) as Outbox['add'] }
  }

  /** The rows added so far, in order. */
  get rows(): readonly OutboxRow[] {
    return this.#rows
  }

  /** Call when the work has ended. Any later `add` throws. */
  end(): readonly OutboxRow[] {
    this.#ended = true
    return this.#rows
  }

  /** Drops the rows since `added` had this value, and returns whether there was one. A row of another owner forbids the commit. */
  rollBack(owner: object, added: number): boolean {
    if (this.#ended) return false
    const from = this.#origins.findLastIndex(({ addedBefore }) => addedBefore < added) + 1
    if (from === this.#rows.length) return false
    for (const { id } of this.#rows.splice(from)) this.ids?.giveBack(id)
    for (const { bytes, owners } of this.#origins.splice(from)) {
      this.#bytes -= bytes
      this.#hasRowInDoubt ||= owners?.includes(owner) !== true
    }
    return true
  }

  /** A later message of this owner is dropped if it is provably its own, and otherwise forbids the commit. */
  refuseLater(owner: object, isProvable: boolean): void {
    this.#undone ??= new Map()
    this.#undone.set(owner, isProvable)
  }

  /** Whether the caller provably runs in the callback of a transaction that was rolled back. */
  isInUndoneCallback(): boolean {
    return this.#undone !== undefined && this.#callers?.owners()?.some((owner) => this.#undone?.get(owner)) === true
  }

  /** Call before the commit. */
  refuseDoubt(): void {
    if (!this.#hasRowInDoubt) return
    throw new OnceError(
      'NOT_A_TRANSACTION',
      'A transaction or savepoint was rolled back, and a message of outbox or currentOutbox() from that time may or may not belong to it',
      {
        hint: 'Add the message with once.in(yourTransaction).outbox, or after that transaction has ended. Before a rollback, wait for all its branches with Promise.allSettled().',
      },
    )
  }

  /** Not async: a wrong message must fail the work even when its promise is not awaited. */
  #add(given: Message | readonly Message[]): Promise<string | string[]> {
    if (this.#ended) {
      this.#callers?.admit()
      throw usedLate('outbox.add was called')
    }
    if (!isList(given)) return Promise.resolve(this.#take([given])[0] as string)
    return Promise.resolve(this.#take(given))
  }

  /** If one message is refused, none of the list is added. */
  #take(messages: readonly Message[]): string[] {
    const { messagesMax, bytesMax, requireOutbox } = this.#limits
    requireOutbox?.()
    if (this.#rows.length + messages.length > messagesMax) {
      throw new TypeError(`outbox.add: more than ${messagesMax} messages in one transaction (outbox.messagesMax)`)
    }
    const rows: OutboxRow[] = []
    let bytes = this.#bytes
    for (const message of messages) {
      const row = toRow(message, this.#limits, this.#operationId, this.ids)
      bytes += bytesOf(row)
      if (bytes > bytesMax) {
        throw new TypeError(`outbox.add: more than ${bytesMax} bytes of messages in one transaction (outbox.bytesMax)`)
      }
      rows.push(row)
    }
    const trace = this.#limits.events?.tracer?.carrier()
    if (this.isInUndoneCallback()) return rows.map((row) => row.id)
    this.#callers?.admit()
    const owners = this.#callers?.owners()
    if (rows.length > 0 && owners?.some((owner) => this.#undone?.has(owner))) this.#hasRowInDoubt = true
    for (const row of rows) {
      this.#rows.push(trace === undefined ? row : withTraceHeaders(row, trace))
      this.#origins.push({ addedBefore: this.added++, bytes: bytesOf(row), owners })
    }
    this.#bytes = bytes
    if (rows.length > 0) this.#limits.capture?.added()
    return rows.map((row) => row.id)
  }
}

function bytesOf(row: OutboxRow): number {
  return Buffer.byteLength(row.payload) + row.headers.length
}

function isList(given: Message | readonly Message[]): given is readonly Message[] {
  return Array.isArray(given)
}
