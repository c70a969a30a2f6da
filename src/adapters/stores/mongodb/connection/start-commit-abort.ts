/**
 * Start commit abort: how this store starts, commits and ends a transaction, whatever the client's own settings say.
 *
 * @module
 */

import { backoffMs, bounded, pause } from '../../../../shared/waiting.ts'
import type { DriverDb, MongoSession } from '../driver-types.ts'
import { classify, codeOf, hasLabel } from './classify.ts'
import { refusedAcrossShards } from './errors.ts'
import type { Heartbeat } from './heartbeat/heartbeat.ts'
import { heartbeatOf } from './heartbeat/registry.ts'

const COMMIT_AGAIN = { minMs: 20, maxMs: 500 }
/** As the answer to a commit: a shard refused to prepare it, and the coordinator has decided to roll back. */
const NOT_SUPPORTED_IN_TRANSACTION = 263

/** One transaction in a session of its own. Nothing is sent before the first call in `session`. */
export class Session {
  /**
   * For the calls of the transaction. The driver's own session commits each write by itself once its transaction is over. This
   * one reports that it has ended as soon as the end begins, which the driver checks just before it sends a command.
   */
  readonly session: MongoSession
  readonly #own: MongoSession
  readonly #heartbeat: Heartbeat
  readonly #listing: Promise<unknown> | undefined
  readonly #lapsesBefore: number
  readonly #boundMs: number
  #isCommitted = false
  #state: 'open' | 'restarting' | 'over' = 'open'

  constructor(db: DriverDb, boundMs: number) {
    this.#boundMs = boundMs
    this.#heartbeat = heartbeatOf(db)
    const { session, listing } = this.#heartbeat.startSession()
    this.#own = withSharedRollback(session)
    this.#listing = listing
    this.#lapsesBefore = this.#heartbeat.lapses()
    this.#start()
    this.session = new Proxy(this.#own, {
      get: (own, member) => (member === 'hasEnded' ? this.#state !== 'open' : (Reflect.get(own, member) as unknown)),
    })
  }

  /** Whether this process has been silent for so long that another may have ended the transaction. */
  get mayBeKilled(): boolean {
    return this.#heartbeat.lapses() > this.#lapsesBefore
  }

  /** Makes the first call once the heartbeat has listed the session. Most sessions are listed in advance. */
  whenListed<T>(first: (session: MongoSession) => Promise<T>): Promise<T> {
    return this.#listing === undefined ? first(this.session) : this.#listing.then(() => first(this.session))
  }

  /**
   * Commits, and commits again while the answer is missing: the server then reports the end of the first try, and never
   * applies a transaction twice. Rejects only if the transaction certainly did not commit.
   */
  async commit(): Promise<'committed' | 'unresolved'> {
    this.#state = 'over'
    const deadlineMs = performance.now() + this.#boundMs
    for (let sends = 1; ; sends += 1) {
      try {
        const answer = await bounded(this.#own.commitTransaction(), deadlineMs - performance.now())
        this.#isCommitted = answer.kind === 'done'
        return this.#isCommitted ? 'committed' : 'unresolved'
      } catch (error) {
        const isLoss = classify(error) === 'connection'
        // The server gives this label to a commit only if a majority agrees that the transaction is gone.
        if (hasLabel(error, 'TransientTransactionError') && !isLoss) throw error
        if (codeOf(error) === NOT_SUPPORTED_IN_TRANSACTION) throw refusedAcrossShards(error)
        // Any other error proves nothing, because the driver may have sent the commit twice.
        const mayPass = isLoss || classify(error) === 'aborted' || hasLabel(error, 'UnknownTransactionCommitResult')
        const pauseMs = backoffMs(sends, COMMIT_AGAIN)
        if (!mayPass || performance.now() + pauseMs >= deadlineMs) return 'unresolved'
        await pause(pauseMs)
      }
    }
  }

  /** Rolls back, and starts a fresh transaction after the wait. False if the end has come meanwhile. */
  async restart(wait: () => Promise<void>): Promise<boolean> {
    if (this.#state !== 'open') return false
    this.#state = 'restarting'
    const aborted = await bounded(this.#own.abortTransaction(), this.#boundMs)
    if (aborted.kind === 'done' && this.#state === 'restarting') await wait()
    if (aborted.kind !== 'done' || this.#state !== 'restarting') return false
    this.#start()
    this.#state = 'open'
    return true
  }

  /**
   * Rolls back unless committed, and never rejects. False if the server did not answer in time, and rolls back later.
   *
   * @param first - The first call. Until it has its answer, the driver would send no rollback.
   */
  async end(first?: Promise<unknown>): Promise<boolean> {
    this.#state = 'over'
    const end = () => this.#own.endSession().catch(() => {})
    // After a commit the driver sends nothing, so no time limit is needed.
    if (this.#isCommitted) return await end().then(() => true)
    return (await bounded(first?.then(end, end) ?? end(), this.#boundMs)).kind === 'done'
  }

  #start(): void {
    this.#own.startTransaction({
      // Only this level gives all shards the same snapshot.
      readConcern: { level: 'snapshot' },
      writeConcern: { w: 'majority', wtimeoutMS: this.#boundMs },
      readPreference: 'primary',
    })
  }
}

/** `client.close()` rolls back too. In the driver 5, the second of two concurrent rollbacks ends the process. */
function withSharedRollback(session: MongoSession): MongoSession {
  const abort = session.abortTransaction.bind(session)
  let aborting: Promise<unknown> | undefined
  session.abortTransaction = (...given) => {
    aborting ??= abort(...given).finally(() => {
      aborting = undefined
    })
    return aborting
  }
  return session
}
