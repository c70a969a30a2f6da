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
import { usedLate } from '../../shared/used-after-end.ts'
import { type Message, toRow } from './message.ts'
import type { OutboxLimits } from './options.ts'
import { withTraceHeaders } from './trace-headers.ts'

/** Adds messages to a transaction. */
export interface Outbox {
  /**
   * Adds one or more messages to the transaction. They are published after it commits, by default at least once, and
   * never if it rolls back. Rolling back to a savepoint does not remove them.
   *
   * @returns The id of the message, or the ids in order.
   * @throws {TypeError} A message is invalid, or `messagesMax` or `bytesMax` is exceeded.
   * @throws {OnceError} NOT_A_TRANSACTION if the work has already ended.
   * @example
   * await outbox.add({ topic: 'order.created.v1', orderingKey: order.id, payload: { orderId: order.id } })
   */
  add(message: Message): Promise<string>
  add(messages: readonly Message[]): Promise<string[]>
}

/** Collects the messages of one work. */
export class OutboxBuffer {
  /** The user's side. */
  readonly outbox: Outbox
  readonly #limits: OutboxLimits
  readonly #operationId: string | undefined
  readonly #rows: OutboxRow[] = []
  #bytes = 0
  #ended = false

  constructor(limits: OutboxLimits, operationId?: string) {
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

  /** Not async: a wrong message must fail the work even when its promise is not awaited. */
  #add(given: Message | readonly Message[]): Promise<string | string[]> {
    if (this.#ended) {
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
      const row = toRow(message, this.#limits, this.#operationId)
      bytes += Buffer.byteLength(row.payload) + row.headers.length
      if (bytes > bytesMax) {
        throw new TypeError(`outbox.add: more than ${bytesMax} bytes of messages in one transaction (outbox.bytesMax)`)
      }
      rows.push(row)
    }
    const trace = this.#limits.events?.tracer?.carrier()
    for (const row of rows) this.#rows.push(trace === undefined ? row : withTraceHeaders(row, trace))
    this.#bytes = bytes
    if (rows.length > 0) this.#limits.capture?.added()
    return rows.map((row) => row.id)
  }
}

function isList(given: Message | readonly Message[]): given is readonly Message[] {
  return Array.isArray(given)
}
