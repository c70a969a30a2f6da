/**
 * Connections: how our transactions take and give back clients of the user's pool.
 *
 * At most `limit` of our transactions hold a client at once, so that the pool keeps room for the application's own
 * queries; the others wait in fair turns, without a connection, and no longer than `acquireTimeoutMs`. No path of ours
 * asks for a second client while it holds one (B107).
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { classify } from './classify.ts'
import { notConnected } from './errors.ts'
import { FairQueue, type Waiter } from './fair-queue.ts'
import type { PgClient, PgPool } from './handle.ts'
import { serverAt } from './place.ts'

export interface ConnectionLimits {
  /** Most of our transactions at once. */
  readonly limit: number
  /** Longest wait for a client, behind our other transactions and at the pool together, milliseconds. */
  readonly acquireTimeoutMs: number
  /** Most callers waiting for a client. */
  readonly waitersMax: number
}

/** Bounded access to one pool. */
export class Connections<C extends PgClient> {
  readonly pool: { connect(): Promise<C> }
  readonly #limits: ConnectionLimits
  readonly #waiting: FairQueue
  #held = 0

  constructor(pool: PgPool, limits: ConnectionLimits) {
    this.pool = pool as { connect(): Promise<C> }
    this.#limits = limits
    this.#waiting = new FairQueue(limits.waitersMax)
  }

  /**
   * Takes a client. TOO_BUSY: our own limit; STORE_UNAVAILABLE: the pool gave none.
   *
   * @param scope - Of the operation: those who wait are served in turns, one of each scope after the other.
   */
  acquire(scope = ''): Promise<C> {
    const { limit, acquireTimeoutMs } = this.#limits
    if (this.#held < limit) {
      this.#held += 1
      return this.#connect(acquireTimeoutMs)
    }
    // One bound for both waits: what was spent on the first is gone for the second.
    const since = performance.now()
    return this.#admission(scope).then(() => this.#connect(Math.max(1, acquireTimeoutMs - (performance.now() - since))))
  }

  /** Gives the client back; with `broken` it is destroyed, so that nobody inherits its state (B105). */
  release(client: C, broken?: Error): void {
    try {
      if (broken !== undefined) cutSocket(client)
      client.release(broken)
    } finally {
      this.#leave()
    }
  }

  /**
   * Runs `work` on a client and gives it back. After `boundMs` without an end the client is destroyed and the call
   * fails; any error that leaves the client's state uncertain destroys it too. So does a transaction that is open in the
   * end: the pool had handed out a client inside somebody else's, and nothing that `work` did is committed.
   *
   * @param transactional - `work` opens a transaction: any error destroys the client.
   */
  use<T>(boundMs: number, work: (client: C) => Promise<T>, transactional = false): Promise<T> {
    return this.acquire().then(
      (client) =>
        new Promise((resolve, reject) => {
          let given = false
          const give = (broken?: Error) => {
            if (given) return
            given = true
            clearTimeout(timer)
            this.release(client, broken)
          }
          const fail = (error: Error) => {
            const kind = classify(error)
            // Only in somebody else's transaction can a statement be told that it has failed already.
            const inherited = kind === 'aborted' && !transactional
            const uncertain = transactional || inherited || kind === 'connection'
            give(uncertain ? new Error('the statement failed', { cause: error }) : undefined)
            reject(inherited ? insideAnother(error) : error)
          }
          const timer = setTimeout(() => {
            const error = new Error(`no answer within ${boundMs} ms`)
            give(error)
            reject(error)
          }, boundMs)
          try {
            work(client).then((result) => {
              if (transactionOpen(client)) {
                const error = insideAnother()
                give(error)
                reject(error)
                return
              }
              give()
              resolve(result)
            }, fail)
          } catch (error) {
            fail(error as Error)
          }
        }),
    )
  }

  /** The place is taken; it is left again when the pool gives no client. */
  #connect(boundMs: number): Promise<C> {
    return new Promise((resolve, reject) => {
      let waiting = true
      const fail = (error: OnceError) => {
        if (!waiting) return
        waiting = false
        clearTimeout(timer)
        this.#leave()
        reject(error)
      }
      const timer = setTimeout(() => {
        const { acquireTimeoutMs } = this.#limits
        const from = serverAt({ pool: this.pool })
        fail(
          new OnceError(
            'STORE_UNAVAILABLE',
            `The pool gave no connection to ${from} within ${acquireTimeoutMs} ms (acquireTimeoutMs)`,
            { hint: 'Check that the server answers, and that the application gives its clients back to the pool.' },
          ),
        )
      }, boundMs)
      const refused = (cause: unknown) => fail(notConnected(cause, { pool: this.pool }))
      try {
        this.pool.connect().then((client) => {
          if (!waiting) {
            client.release()
            return
          }
          waiting = false
          clearTimeout(timer)
          watch(client)
          resolve(client)
        }, refused)
      } catch (error) {
        refused(error)
      }
    })
  }

  #admission(scope: string): Promise<void> {
    const { waitersMax, acquireTimeoutMs, limit } = this.#limits
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        scope,
        admit: () => {
          clearTimeout(timer)
          resolve()
        },
        refuse: () => {
          clearTimeout(timer)
          reject(new OnceError('TOO_BUSY', `${waitersMax} callers are already waiting for a connection (waitersMax)`))
        },
      }
      const timer = setTimeout(() => {
        this.#waiting.remove(waiter)
        reject(
          new OnceError(
            'TOO_BUSY',
            `All ${limit} transactions (transactionsMax) were busy for ${acquireTimeoutMs} ms (acquireTimeoutMs)`,
          ),
        )
      }, acquireTimeoutMs)
      this.#waiting.add(waiter)
    })
  }

  #leave(): void {
    if (!this.#waiting.next()) this.#held -= 1
  }
}

/**
 * A client whose answers are awaited ends politely only after they have come (node-postgres in pipeline mode), which
 * may be never, and the server would keep its transaction and our locks as long. So the socket goes first.
 */
function cutSocket(client: object): void {
  const connection = memberOf(client, 'connection')
  const stream = memberOf(connection, 'stream')
  const destroy = memberOf(stream, 'destroy')
  if (typeof destroy === 'function') Reflect.apply(destroy, stream, [])
}

function memberOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (Reflect.get(value, name) as unknown) : undefined
}

/** What the server said last about transactions on a connection: `I` none, `T` open, `E` failed. */
interface Status {
  last: unknown
}

const watched = new WeakMap<object, Status>()

/**
 * A client that loses its connection between two of our statements emits `error`, which would end the process when
 * nobody listens. The statement that meets the loss reports it; the event needs no second report. We listen from the
 * first use of a client to its end: to come and go with each use costs more than the rest of taking a client. New clients
 * are listened to by an event of their pool (keepProcessAlive): a server that ends sends its word right behind the one that
 * the connection is ready, and both are read before whoever waits for the client has it.
 */
export function watch(client: object): void {
  if (watched.has(client)) return
  const status: Status = { last: undefined }
  watched.set(client, status)
  listen(client, 'error', () => {})
  // Newer drivers keep it themselves.
  if (typeof memberOf(client, 'getTransactionStatus') === 'function') return
  listen(memberOf(client, 'connection'), 'readyForQuery', (message) => {
    status.last = memberOf(message, 'status')
  })
}

function listen(emitter: unknown, event: string, listener: (message: unknown) => void): void {
  const on = memberOf(emitter, 'on')
  if (typeof on === 'function') Reflect.apply(on, emitter, [event, listener])
}

/** Whether a transaction is open behind an answer that has just come. False where the driver does not tell. */
function transactionOpen(client: object): boolean {
  const ask = memberOf(client, 'getTransactionStatus')
  const status: unknown = typeof ask === 'function' ? Reflect.apply(ask, client, []) : watched.get(client)?.last
  return status === 'T' || status === 'E'
}

/** The connection is destroyed, which rolls everything back. */
export function insideAnother(cause?: unknown): OnceError {
  return new OnceError('STORE_UNAVAILABLE', 'The pool gave a client on which another transaction was still open', {
    cause,
    hint: 'Find the code that releases a client before its COMMIT or ROLLBACK.',
  })
}
