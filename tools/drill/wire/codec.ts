/**
 * Codec: splits the bytes of one connection into steps, so that the gateway can stop at any of them.
 *
 * A codec reads both directions and passes every byte on in pieces. A piece may carry a step or its answer. Pieces are
 * produced lazily, so that the decision on one is known before the next is read.
 *
 * @module
 */

import type { Facts } from './facts.ts'

/** A statement, a command or a request that a process sends. */
export interface Step {
  /** `sql` is PostgreSQL. `socket` is any other protocol, such as mail or MySQL. */
  readonly kind: 'sql' | 'amqp' | 'http' | 'redis' | 'socket'
  /**
   * Its name, without keys or values: `insert into orders`, `publish`, `POST /v1/charges`; for Redis `SET NX`, `DEL`,
   * `EVAL`, `EXEC (SET, INCR)`; for sockets `send mail`, `MySQL insert into orders`, `exchange`.
   */
  readonly label: string
  /** The name in a statement's comment, which distinguishes statements with the same label. */
  readonly ownName?: string | undefined
  /** The same for all statements of one connection. */
  readonly connection?: symbol | undefined
  /** The Host header of an HTTP request. */
  readonly host?: string | undefined
  facts?: Facts | undefined
  /** How many packets of unknown protocols the process has exchanged when the step is decided on. */
  unread?: number | undefined
  /** Known once it was answered. */
  answer?: Answer | undefined
}

/** How a step ended. */
export interface Answer {
  /** Command tag or status, for people. */
  readonly text: string
  readonly failed: boolean
  /** Whether something outside of the process may have changed permanently. */
  readonly durable: boolean
  /** Whether a database transaction is open after the step. */
  readonly inTransaction: boolean
  /** The step is a blocking command, which was sent long ago. So no fault can come before it. */
  readonly waited?: boolean | undefined
}

export interface Piece {
  readonly bytes: Buffer
  /** The client asks for this step with these bytes. In bytes of the server: the step is only now known to be one. */
  readonly asks?: Step | undefined
  /** These bytes of the server answer this step; its `answer` is set. */
  readonly answers?: Step | undefined
  /** The step that is asked for has no answer: it is done when the bytes have arrived. */
  readonly oneWay?: boolean | undefined
  /** Further bytes of the client wait until the step that is asked for has its answer. */
  readonly alone?: boolean | undefined
}

export interface Codec {
  fromClient(bytes: Buffer): Iterable<Piece>
  fromServer(bytes: Buffer): Iterable<Piece>
  /** Bytes to send in place of the piece just read, so that the server refuses the step with this SQLSTATE. */
  refuse?(step: Step, sqlState: string): Buffer
  /** Messages that were handed to the client and are not acknowledged. */
  readonly unsettled?: number
}
