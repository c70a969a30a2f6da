/**
 * The store on the MongoDB client that the application already has.
 *
 * @module
 */

import { integer, OptionTable } from '../../../shared/option-table.ts'
import { processWide } from '../../../shared/process-wide.ts'
import { DEAD_AFTER_MS } from './connection/heartbeat/documents.ts'
import { type DriverDb, type MongoDb, type MongooseConnection, type MongoTx, VERSIONS } from './driver-types.ts'
import { PREFIX } from './schema/collection-declaration.ts'
import { type MongoStore, storeOn } from './store.ts'
import { type DriverClasses, watchDriver } from './transaction/mongoose-raw-driver-calls.ts'

export { outside } from '../../../domain/transaction/outside.ts'
export type { MongoDb, MongooseConnection, MongoSession, MongoTx } from './driver-types.ts'
export type { MongoStore } from './store.ts'
export { type JoinMongooseOptions, joinMongoose } from './transaction/mongoose.ts'

export interface MongoOptions {
  /** How long to wait for the answer to a call of this package, milliseconds. Default 10_000; 100 to 300_000. */
  readonly answerTimeoutMs?: number | undefined
  /**
   * How long this process may go without a heartbeat before another process rolls its transactions back, milliseconds.
   * Default 5_000; 3_000 to 3_600_000.
   *
   * @remarks
   * A handler that only awaits something slow does not count as dead. Work that blocks the event loop for longer is rolled back once.
   * The limit of all processes then rises for a while, so that the retry commits. Unguarded writes that wait for a document can stall
   * the heartbeats too, and living processes then lose their transactions.
   *
   * `doctor` lists each transaction that has been idle for 10 seconds as `left-open`, and ends none. To see those of other users, or
   * behind mongos, it needs the role `clusterMonitor`. It may also report a process that has exited without closing its client.
   */
  readonly deadAfterMs?: number | undefined
  /**
   * Transactions that run at the same time. A transaction that has had to wait for a document no longer counts towards this
   * limit. Default 256; 1 to 10_000.
   */
  readonly transactionsMax?: number | undefined
}

const OPTIONS = /* @__PURE__ */ new OptionTable<MongoOptions>(() => ({
  answerTimeoutMs: integer(100, 300_000, 10_000),
  deadAfterMs: integer(3_000, 3_600_000, DEAD_AFTER_MS),
  transactionsMax: integer(1, 10_000, 256),
}))

/**
 * Stores everything in a MongoDB replica set or sharded cluster, through your client.
 *
 * @remarks
 * The store reads from the primary and waits for a majority, whatever the client's options say. It works with the strict Stable API.
 * For commands outside that API, or if your pool is full, it opens a second client with the same address and user for a while.
 * Closing your client ends that too.
 *
 * - `once.check()` refuses missing indexes and a newer schema, and wrong shard keys if the user may read the database `config`.
 * - The purge removes expired records; there is no TTL index. A job keeps the last 200 entries of its history.
 * - `optimistic` saves nothing. If `once.in(session).claim` returns `busy`, your transaction is rolled back.
 * - If another transaction changes the same job after yours began, `start` conflicts like any other write. Behind mongos it may fail
 *   with OPERATION_IN_PROGRESS while a chunk moves; retry it.
 * - If `redrive` or `discard` is interrupted, the message stays in the quarantine. Repeat the command.
 * - A crash can leave pieces of a message above 8 MB, which `purge` and `erase` remove after an hour. Until then `erase` ends with
 *   TOO_BUSY.
 * - Atlas's error 8000 becomes SCHEMA_MISSING and names the role to grant, or STORE_UNAVAILABLE if the space quota is used up.
 *
 * @throws {TypeError} `db` is neither a database of the driver nor a connection of Mongoose, or an option is unknown or out of range.
 * @example
 * const store = mongodb(client.db('shop'))
 */
export function mongodb<D extends MongoDb>(
  db: D | MongooseConnection<D>,
  options: MongoOptions = {},
): MongoStore<MongoTx<D>> {
  const { answerTimeoutMs, deadAfterMs, transactionsMax } = OPTIONS.read('mongodb', options)
  const given = db as Partial<MongoDb & MongooseConnection> | undefined
  const on = (driver: () => unknown, identity: object) =>
    storeOn(
      driver as () => DriverDb | undefined,
      identity,
      answerTimeoutMs,
      deadAfterMs,
      transactionsMax,
    ) as MongoStore<MongoTx<D>>
  if (typeof given?.getClient === 'function') {
    const driver = (given as { readonly base?: { readonly mongo?: DriverClasses } }).base?.mongo
    if (driver !== undefined) watchDriver(driver)
    return on(() => given.db, given)
  }
  if (typeof given?.collection !== 'function' || typeof given.client?.startSession !== 'function') {
    throw new TypeError(`mongodb() takes a database, such as client.db('shop'), or mongoose.connection; ${VERSIONS}`)
  }
  const [Collection, Db, MongoClient] = [
    (given.collection(`${PREFIX}any`) as object).constructor,
    given.constructor,
    given.client.constructor,
  ]
  watchDriver({ Collection, Db, MongoClient })
  return on(() => db, identityOf(db as D))
}

const identities = /* @__PURE__ */ processWide('mongodb identities', () => new WeakMap<object, Map<string, object>>())

function identityOf({ client, databaseName }: MongoDb): object {
  const byName = identities.get(client) ?? new Map<string, object>()
  const identity = byName.get(databaseName) ?? {}
  identities.set(client, byName.set(databaseName, identity))
  return identity
}
