/**
 * Session pool: the store's own pool of session ids. They never come from the driver's pool and never enter it, so the
 * application cannot have one that another process ends.
 *
 * Each transaction still gets a fresh `ClientSession`, so a late call or answer of the one before cannot reach it.
 *
 * @module
 */

import { reportChangedLibrary } from '../../../../../shared/changed-library-warning.ts'
import type { DriverDb, MongoSession } from '../../driver-types.ts'
import type { SessionId } from './documents.ts'

/** Ids that are listed before their use, so that a transaction rarely waits for a beat. */
const SPARE_SESSIONS = 16

/** The driver's `ServerSession`. */
interface ServerSession {
  readonly id: SessionId
  readonly isDirty: boolean
}

interface TimedClient {
  /** Has the latest time of any answer to this client. */
  readonly topology?: { readonly clusterTime?: unknown }
}

export interface PooledSession extends MongoSession {
  readonly id?: SessionId
  readonly serverSession?: ServerSession
}

export class Sessions {
  readonly #client: DriverDb['client']
  readonly #ServerSession: (new () => ServerSession) | undefined
  readonly #open: Set<ServerSession> = new Set()
  /** The last is used next. */
  readonly #free: ServerSession[] = []
  #peak = 0

  /** @param sample - Shows the driver's classes. */
  constructor(client: DriverDb['client'], sample: PooledSession) {
    this.#client = client
    const fits = 'sessionPool' in sample && 'explicit' in sample && sample.serverSession !== undefined
    this.#ServerSession = fits ? (sample.serverSession.constructor as new () => ServerSession) : undefined
    if (!fits)
      reportChangedLibrary("MongoDB's driver has changed its pool of sessions, so a dead process keeps its documents")
  }

  get hasOpen(): boolean {
    return this.#open.size > 0
  }

  ids(): SessionId[] {
    return [...this.#free, ...this.#open].reverse().map(({ id }) => id)
  }

  /** Returns whether it has made new ids. */
  refill(): boolean {
    const ServerSession = this.#ServerSession
    if (ServerSession === undefined || this.#free.length > Math.max(SPARE_SESSIONS, this.#open.size) / 2) return false
    this.#free.unshift(...Array.from({ length: Math.max(SPARE_SESSIONS, this.#open.size) }, () => new ServerSession()))
    return true
  }

  /** The driver returns the id at `endSession`. */
  start(): PooledSession {
    const own = this.#free.pop()
    // The driver tells a router only the time of that connection. The snapshot could then lack a lease that another router wrote.
    const initialClusterTime = (this.#client as DriverDb['client'] & TimedClient).topology?.clusterTime
    if (own === undefined) return this.#client.startSession({ initialClusterTime })
    this.#peak = Math.max(this.#peak, this.#open.add(own).size)
    const release = () => {
      // After a lost connection, the server may still be running a command in that session.
      if (this.#open.delete(own) && !own.isDirty) this.#free.push(own)
    }
    // Only an implicit session takes its id as late as the first read of `serverSession`.
    const session: PooledSession = this.#client.startSession({
      explicit: false,
      causalConsistency: true,
      initialClusterTime,
    })
    Object.assign(session, { sessionPool: { acquire: () => own, release } })
    void session.serverSession
    return Object.assign(session, { explicit: true })
  }

  /** Keeps the ids that the busiest moment since the last call has needed. The server forgets the others by itself. */
  shrink(): void {
    this.keepFree(this.#peak === 0 ? 0 : 2 * this.#peak + SPARE_SESSIONS)
    this.#peak = this.#open.size
  }

  keepFree(count: number): void {
    this.#free.splice(0, this.#free.length - count)
  }
}
