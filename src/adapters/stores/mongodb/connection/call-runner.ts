/**
 * Call runner: the way from each part of the store to MongoDB, with fixed concerns, a time limit and mapped errors.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { backoffMs, bounded, pause } from '../../../../shared/waiting.ts'
import type { Collection, DriverDb, MongoSession } from '../driver-types.ts'
import { classify, hasLabel } from './classify.ts'
import { ClusterTime } from './cluster-time.ts'
import { placeOf, toOnceError, unavailable } from './errors.ts'
import { Session } from './start-commit-abort.ts'

const CONNECTED_POLL_MS = 20
const RETRY = { minMs: 2, maxMs: 100 }

/** Bytes are read as Buffer, and 64-bit integers as numbers. A member that is undefined is left out, in filters too. */
export const OWN_OPTIONS = {
  readConcern: { level: 'majority' },
  readPreference: 'primary',
  ignoreUndefined: true,
  promoteBuffers: true,
  promoteLongs: true,
  promoteValues: true,
  useBigInt64: false,
  raw: false,
} as const

export class MongoDatabase {
  /** How long `run` and `transaction` wait. */
  readonly answerTimeoutMs: number
  readonly clusterTime: ClusterTime = new ClusterTime(this)
  /** As `JobStore.databaseName`. Each check reads it again. */
  ownName = ''
  readonly #db: () => DriverDb | undefined
  readonly #check: (database: MongoDatabase) => Promise<void>
  readonly #collections: Map<string, Collection<unknown>> = new Map()
  /** Mongoose makes a new client each time it connects. */
  #collectionsOf: DriverDb | undefined
  #checking: Promise<void> | undefined
  #isChecked = false

  /** @param check - Refuses a wrong deployment. Runs before the first call, and again until it has passed. */
  constructor(
    db: () => DriverDb | undefined,
    answerTimeoutMs: number,
    check: (database: MongoDatabase) => Promise<void>,
  ) {
    this.#db = db
    this.answerTimeoutMs = answerTimeoutMs
    this.#check = check
  }

  /** The application's own object, with the application's settings. */
  get db(): DriverDb {
    const db = this.#db()
    if (db === undefined) throw unavailable('Mongoose is not connected; call mongoose.connect()')
    return db
  }

  /** Applications often call `mongoose.connect()` without waiting for it. */
  async connected(): Promise<DriverDb> {
    const deadlineMs = performance.now() + this.answerTimeoutMs
    while (this.#db() === undefined && performance.now() < deadlineMs) await pause(CONNECTED_POLL_MS)
    return this.db
  }

  /**
   * Reads from the primary what a majority has, and waits for a majority after a write. In a transaction it reads the
   * snapshot, which a fail-over can undo until the commit. Call it at each use: Mongoose may connect later.
   */
  collection<T>({ name }: { readonly name: string; readonly document?: T }): Collection<T> {
    if (this.#collectionsOf !== this.db) this.#collections.clear()
    this.#collectionsOf = this.db
    let collection = this.#collections.get(name)
    if (collection === undefined) {
      const writeConcern = { w: 'majority', wtimeoutMS: this.answerTimeoutMs }
      collection = withBareResults(this.db.collection(name, { ...OWN_OPTIONS, writeConcern }))
      this.#collections.set(name, collection)
    }
    return collection
  }

  /** Undefined once the deployment has passed its check. */
  checked(): Promise<void> | undefined {
    if (this.#isChecked) return undefined
    this.#checking ??= this.#check(this)
      .then(() => {
        this.#isChecked = true
      })
      .finally(() => {
        this.#checking = undefined
      })
    return this.#checking
  }

  /**
   * Runs calls of the driver. Outside a transaction, a write to a document that an open transaction has written waits
   * for that transaction, and may still happen after this has thrown. `transaction` does not wait for it.
   *
   * @param doing - For errors: "while reading the record".
   * @throws {OnceError} STORE_UNAVAILABLE, SCHEMA_MISSING, SCHEMA_NEWER, REPLICA_REFUSED. A duplicate key is thrown as it is.
   */
  async run<T>(doing: string, act: () => Promise<T>): Promise<T> {
    await this.checked()
    return await this.answer(doing, act)
  }

  /** Like `run`, without the check of the deployment. */
  async answer<T>(doing: string, act: () => Promise<T>, boundMs: number = this.answerTimeoutMs): Promise<T> {
    try {
      const answer = await bounded(act(), boundMs)
      if (answer.kind === 'done') return answer.value
    } catch (error) {
      throw toOnceError(error, doing, this.db.databaseName)
    }
    throw unavailable(`No answer from ${placeOf(this.db.databaseName)} within ${boundMs} ms while ${doing}`)
  }

  /**
   * Runs `act` in a short transaction, and again after a conflict or a fail-over. The result is returned after a majority
   * has everything that `act` has read or written. `act` passes `{ session }` to each call and catches no error of the server.
   *
   * @param options.onConflict - Returns the result if another transaction has written one of the documents, instead of
   *   trying again.
   * @throws {OnceError} COMMIT_UNRESOLVED if it may have committed; as `run` if it has not.
   */
  async transaction<T>(
    doing: string,
    act: (session: MongoSession) => Promise<T>,
    options: { readonly onConflict?: () => T } = {},
  ): Promise<T> {
    await this.checked()
    const deadlineMs = performance.now() + this.answerTimeoutMs
    for (let tries = 1; ; tries += 1) {
      try {
        return await this.#try(doing, act)
      } catch (error) {
        const cause = error instanceof OnceError ? error.cause : undefined
        if (options.onConflict !== undefined && classify(cause) === 'conflict') return options.onConflict()
        const pauseMs = backoffMs(tries, RETRY)
        const mayPass = hasLabel(cause, 'TransientTransactionError') || classify(cause) === 'aborted'
        if (!mayPass || performance.now() + pauseMs >= deadlineMs) throw error
        await pause(pauseMs)
      }
    }
  }

  /** Database time, at the cost of a round trip. In a pipeline, use `NOW`. */
  async now(): Promise<Date> {
    const hello = await this.run('reading the time', () => this.db.command({ hello: 1 }, { readPreference: 'primary' }))
    return hello['localTime'] as Date
  }

  async #try<T>(doing: string, act: (session: MongoSession) => Promise<T>): Promise<T> {
    const own = new Session(this.db, this.answerTimeoutMs)
    let acting: Promise<T> | undefined
    try {
      const result = await this.answer(doing, () => (acting = own.whenListed(act)))
      const answer = await own.commit().catch((error: unknown) => {
        throw toOnceError(error, doing, this.db.databaseName)
      })
      if (answer === 'committed') return result
      const message = `No answer from ${placeOf(this.db.databaseName)} while ${doing}. It may have been done or not`
      throw new OnceError('COMMIT_UNRESOLVED', message, { hint: 'Do it again; that is safe.' })
    } finally {
      await own.end(acting)
    }
  }
}

/**
 * The driver 5 wraps the document that `findOneAnd…` returns, and the store would then take every key for free. Only that version
 * has `stats`.
 */
function withBareResults<T>(collection: Collection<T>): Collection<T> {
  if (!('stats' in collection)) return collection
  for (const name of ['findOneAndUpdate', 'findOneAndDelete'] as const) {
    const plain = collection[name].bind(collection) as (...given: unknown[]) => Promise<{ readonly value?: unknown }>
    Reflect.set(collection, name, async (...given: unknown[]) => (await plain(...given)).value ?? null)
  }
  return collection
}
