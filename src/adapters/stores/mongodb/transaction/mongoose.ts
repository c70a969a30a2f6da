/**
 * Mongoose: lets existing models join the guarded transaction, which they find in the async context.
 *
 * Every call of a model passes Mongoose's class `Collection`, so its methods add the session. The option
 * `transactionAsyncLocalStorage` would also give it to connections of other clients, would hide the errors that a handler
 * catches, and could not hold a late write back until the commit.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { boolean, OptionTable } from '../../../../shared/option-table.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import type { CallOptions, MongooseConnection, MongoSession } from '../driver-types.ts'
import { BUILDERS, CALLS, type Method } from './bound-collection.ts'
import { type Handle, handleBehind } from './handle.ts'
import { type Joined, joinedOn, sendJoined } from './mongoose-calls.ts'
import { type Classes, checkMongoose } from './mongoose-compatibility-check.ts'
import { type DriverClasses, watchDriver } from './mongoose-raw-driver-calls.ts'
import { joinSession, type OwnSession } from './mongoose-user-session.ts'
import { allowFilter } from './unhandled-rejection-filter.ts'

interface MongooseDocument {
  $isNew: boolean
}

const lastSaves = /* @__PURE__ */ new WeakMap<object, { readonly handle: Handle; readonly wasNew: boolean }>()

export interface JoinMongooseOptions {
  /**
   * Gives a warning instead of an unhandled rejection if a call that is not awaited fails only because of the guarded
   * transaction. It wraps `process.emit` at the first such error. If any call passes `false`, the filter is off in the whole
   * process. Default true.
   *
   * @remarks
   * Your own errors remain unhandled rejections. If you catch the guard's error and throw your own, set its `cause` to the guard's
   * error.
   */
  readonly filterRejections?: boolean | undefined
}

export const JOIN_MONGOOSE_OPTIONS: OptionTable<JoinMongooseOptions> =
  /* @__PURE__ */ new OptionTable<JoinMongooseOptions>(() => ({
    filterRejections: boolean(true),
  }))

interface MongooseCollection {
  readonly conn: MongooseConnection
  countDocuments(...given: unknown[]): unknown
}

interface MongooseModel {
  readonly db: MongooseConnection
}

const joinedClasses = /* @__PURE__ */ processWide('joined mongoose', () => new WeakSet<object>())

/**
 * Makes Mongoose's models write in the guarded transaction around them, without a `session` option. Sessions and transactions
 * that the code starts there join it too. Elsewhere, in `outside` and on other clients, Mongoose works as before.
 *
 * @remarks
 * For a connection of `createConnection`, call `joinMongoose(mongoose)` and pass that connection to `mongodb`. Reach other databases
 * with its `useDb`. Without `joinMongoose`, pass `mongoose.connection` to `mongodb`, and `{ session: tx.session }` to every call.
 *
 * In guarded work:
 *
 * - `session: null` joins too, and parallel calls run one after the other.
 * - The transaction's read preference, read concern and write concern replace those of a call.
 * - A transaction of yours that is open at a successful response gets one second to end. If it has written, the work then fails with
 *   NOT_A_TRANSACTION.
 * - A write after an error response, a cursor that is read after the response, and a write in a session from `getClient()` or from
 *   before the handler fail with NOT_A_TRANSACTION.
 * - `estimatedDocumentCount` and changes of collections and indexes do not join.
 *
 * @returns `mongoose.connection`, which may connect later.
 * @throws {TypeError} `mongoose` is not Mongoose's default export, is older than version 7, or has collections that cannot join.
 * @example
 * const store = mongodb(joinMongoose(mongoose))
 */
export function joinMongoose<C extends MongooseConnection>(
  mongoose: { readonly connection: C },
  options: JoinMongooseOptions = {},
): C {
  const { filterRejections } = JOIN_MONGOOSE_OPTIONS.read('joinMongoose', options)
  const { Collection, Connection, Model, mongo, version } = (mongoose ?? {}) as Partial<
    Classes & { mongo: DriverClasses }
  >
  if (Collection === undefined || Connection === undefined || Model === undefined || mongo === undefined) {
    throw new TypeError("joinMongoose() takes the default export of 'mongoose'")
  }
  checkMongoose({ Collection, Connection, Model, version: String(version) })
  allowFilter(filterRejections)
  watchDriver(mongo)
  if (joinedClasses.has(Collection.prototype)) return mongoose.connection
  joinedClasses.add(Collection.prototype)
  joinCollections(Collection.prototype)
  joinConnections(Connection.prototype)
  watchSaves(Model)
  return mongoose.connection
}

function joinCollections(prototype: object): void {
  const connectionOf = (collection: MongooseCollection) => collection.conn
  for (const [name, at] of [...CALLS, ...BUILDERS]) join(prototype, connectionOf, name, at)
  // `Model.count` of Mongoose 7 sends a command that no transaction takes.
  replace<MongooseCollection>(prototype, 'count', connectionOf, (_joined, self, given) => self.countDocuments(...given))
}

function joinConnections(prototype: object): void {
  const itself = (connection: MongooseConnection) => connection
  replace(prototype, 'startSession', itself, async (joined, self, given, plain) =>
    joinSession((await Reflect.apply(plain, self, given)) as OwnSession, joined),
  )
  replace(prototype, 'withSession', itself, (joined, self, [callback], plain) =>
    plain.call(self, (session: OwnSession) => (callback as Method)(joinSession(session, joined))),
  )
  join(prototype, itself, 'bulkWrite', 1)
}

function watchSaves(Model: Classes['Model']): void {
  for (const name of ['save', '$save']) {
    replace<MongooseDocument>(
      Model.prototype,
      name,
      (self) => (self.constructor as unknown as MongooseModel).db,
      async ({ handle }, self, given, plain) => {
        if (!handle.isClosed) beforeSave(self, handle)
        return await Reflect.apply(plain, self, given)
      },
    )
  }
  replace<MongooseModel>(
    Model,
    'bulkSave',
    ({ db }) => db,
    async ({ handle }, self, given, plain) => {
      if (!handle.isClosed) for (const document of given[0] as MongooseDocument[]) beforeSave(document, handle)
      return await Reflect.apply(plain, self, given)
    },
  )
}

/** Calls `inside` instead of the method while a guarded transaction is around it, if this version of Mongoose has the method. */
function replace<Self>(
  owner: object,
  name: PropertyKey,
  connectionOf: (self: Self) => MongooseConnection,
  inside: (joined: Joined, self: Self, given: unknown[], plain: Method) => unknown,
): void {
  const plain = Reflect.get(owner, name) as Method | undefined
  if (plain === undefined) return
  Reflect.set(owner, name, function (this: Self, ...given: unknown[]) {
    const joined = joinedOn(connectionOf(this).getClient())
    return joined === undefined ? Reflect.apply(plain, this, given) : inside(joined, this, given, plain)
  })
}

function join<Self>(
  prototype: object,
  connectionOf: (self: Self) => MongooseConnection,
  name: PropertyKey,
  at: number,
): void {
  replace(prototype, name, connectionOf, (joined, self, given, plain) => {
    if (isForeign((given[at] as CallOptions | undefined)?.session, joined)) return Reflect.apply(plain, self, given)
    // Mongoose 7 passes a callback to some methods.
    const respond = typeof given.at(-1) === 'function' ? (given.pop() as Method) : undefined
    const answer = sendJoined(joined, {
      database: connectionOf(self).db?.databaseName ?? '',
      collection: (self as { collectionName?: string }).collectionName ?? '',
      method: String(name),
      given,
      at,
      apply: (all) => Reflect.apply(plain, self, all),
    })
    return respond === undefined ? answer : Promise.resolve(answer).then((result) => respond(null, result), respond)
  })
}

/** Whether the application has chosen a session from elsewhere. A document may merely have kept that of an earlier work. */
function isForeign(session: MongoSession | null | undefined, { handle }: Joined): boolean {
  if (session == null || handleBehind(session) === handle) return false
  return handleBehind(session)?.isCommitted !== true || session.inTransaction()
}

/**
 * A document outlives its transaction if the application made it before a callback that runs again.
 *
 * A rollback does not reach its memory. A second `save` would send nothing for a change that the first one had sent, and
 * `balance -= 10` would be applied twice.
 *
 * @throws {OnceError} NOT_A_TRANSACTION if the document no longer knows its difference from the stored one.
 */
function beforeSave(document: MongooseDocument, handle: Handle): void {
  const last = lastSaves.get(document)
  if (last?.handle === handle) return
  // Mongoose only reads if the document is unchanged, and the route would get the warning `nothing-written`.
  handle.writes.addEmpty()
  if (last?.handle.isClosed === true && !last.handle.isCommitted) {
    if (!last.wasNew) {
      throw new OnceError(
        'NOT_A_TRANSACTION',
        'A document of Mongoose still has the changes of a transaction that was rolled back',
        {
          hint: 'Load the document inside the callback, which runs again after a conflict.',
        },
      )
    }
    document.$isNew = true
  }
  lastSaves.set(document, { handle, wasNew: document.$isNew })
}
