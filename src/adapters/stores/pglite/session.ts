/**
 * Session: the one session of a PGlite, which any number of connections share.
 *
 * A connection has the session alone from the first message of a transaction to its end, and takes PGlite's own lock for
 * it. So statements of others, `db.query()` of the application included, wait until the transaction is over and never run
 * inside it.
 *
 * @module
 */

import type { PgliteInstance } from './driver-types.ts'

/** Receives notifications. */
export interface Listener {
  notified(sender: number, channel: string, payload: string): void
}

const sessions = new WeakMap<PgliteInstance, Session>()

export class Session {
  readonly listeners: Set<Listener> = new Set()
  readonly #db: PgliteInstance
  /** Number of the connection whose messages are being run; 0 while it is the application itself. */
  #running = 0

  /** The same for all pools on one instance. */
  static of(db: PgliteInstance): Session {
    const session = sessions.get(db) ?? new Session(db)
    sessions.set(db, session)
    return session
  }

  private constructor(db: PgliteInstance) {
    this.#db = db
    db.onNotification((channel, payload) => {
      for (const listener of this.listeners) listener.notified(this.#running, channel, payload)
    })
  }

  /**
   * Waits for the session.
   *
   * @returns A function that releases it; undefined if other transactions took longer than `waitMs`.
   */
  async turn(waitMs: number): Promise<(() => void) | undefined> {
    await this.#db.waitReady
    if (this.#db.closed) throw new Error('the PGlite instance of this pool has been closed')
    return new Promise((resolve, reject) => {
      let waiting = true
      const timer = setTimeout(() => {
        waiting = false
        resolve(undefined)
      }, waitMs)
      const taken = () =>
        new Promise<void>((free) => {
          clearTimeout(timer)
          if (waiting) resolve(free)
          else free()
        })
      this.#db._runExclusiveTransaction(taken).catch(reject)
    })
  }

  /** Runs messages of the connection that has the session, and returns the answer. */
  async run(messages: Buffer, connection: number): Promise<Buffer> {
    const { data } = await this.#db.runExclusive(async () => {
      this.#running = connection
      try {
        return await this.#db.execProtocol(messages, { throwOnError: false })
      } finally {
        this.#running = 0
      }
    })
    return Buffer.from(data.buffer, data.byteOffset, data.byteLength)
  }
}
