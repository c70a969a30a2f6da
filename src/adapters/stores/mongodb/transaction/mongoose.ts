/**
 * Mongoose: lets existing models join the guarded transaction, which they find in the async context.
 *
 * Every call of a model passes Mongoose's class `Collection`, so its methods add the session. The option
 * `transactionAsyncLocalStorage` would also give it to connections of other clients, would hide the errors that a handler
 * catches, and could not hold a late write back until the commit.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/transaction/running.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import { nextTurn } from '../../../../shared/timer.ts'
import { failureOf } from '../connection/classify.ts'
import type { MongooseConnection, MongoSession } from '../driver.ts'
import { BUILDERS, CALLS, type Call, type Method, withSession } from './bound-collection.ts'
import { type Handle, handleBehind } from './handle.ts'
import { type Classes, checkMongoose } from './mongoose-check.ts'
import { beforeSave, type MongooseDocument } from './mongoose-documents.ts'

interface MongooseCollection {
  readonly conn: MongooseConnection
  countDocuments(...given: unknown[]): unknown
}

interface MongooseModel {
  readonly db: MongooseConnection
}

interface Joined {
  readonly work: WorkInTransaction
  readonly handle: Handle
}

const READS: readonly PropertyKey[] = ['findOne', 'countDocuments', 'distinct']

const joinedClasses = /* @__PURE__ */ processWide('joined mongoose', () => new WeakSet<object>())

/**
 * Makes Mongoose's models write in the guarded transaction around them, without a `session` option. Sessions and transactions
 * that the code starts there join it too. Elsewhere, in `outside` and on other clients, Mongoose works as before.
 *
 * @returns `mongoose.connection`, which may connect later.
 * @throws {TypeError} `mongoose` is not Mongoose's default export, is older than version 7, or has collections that cannot join.
 * @example
 * const store = mongodb(joinMongoose(mongoose))
 */
export function joinMongoose<C extends MongooseConnection>(mongoose: { readonly connection: C }): C {
  const { Collection, Connection, Model, version } = (mongoose ?? {}) as Partial<Classes>
  if (Collection === undefined || Connection === undefined || Model === undefined) {
    throw new TypeError("joinMongoose() takes the default export of 'mongoose'")
  }
  checkMongoose({ Collection, Connection, Model, version: String(version) })
  if (joinedClasses.has(Collection.prototype)) return mongoose.connection
  joinedClasses.add(Collection.prototype)
  joinCollections(Collection.prototype)
  joinConnections(Connection.prototype)
  watchSaves(Model)
  return mongoose.connection
}

function joinCollections(prototype: object): void {
  const connectionOf = (collection: MongooseCollection) => collection.conn
  for (const [name, at] of CALLS) join(prototype, connectionOf, name, at, READS.includes(name) ? read : write)
  for (const [name, at] of BUILDERS) join(prototype, connectionOf, name, at, build)
  // `Model.count` of Mongoose 7 sends a command that no transaction takes.
  replace<MongooseCollection>(prototype, 'count', connectionOf, (_joined, self, given) => self.countDocuments(...given))
}

function joinConnections(prototype: object): void {
  const itself = (connection: MongooseConnection) => connection
  replace(prototype, 'startSession', itself, (joined, self, given, plain) => {
    if (!joined.handle.isClosed) return Promise.resolve(joined.handle.lend())
    return admitLate(joined).then(() => Reflect.apply(plain, self, given))
  })
  replace(prototype, 'withSession', itself, async (joined, self, given, plain) => {
    if (joined.handle.isClosed) return await admitLate(joined).then(() => Reflect.apply(plain, self, given))
    const session = joined.handle.lend()
    try {
      return await (given[0] as Method)(session)
    } finally {
      await session.endSession()
    }
  })
  join(prototype, itself, 'bulkWrite', 1, write)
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
    const joined = joinedOn(connectionOf(this))
    return joined === undefined ? Reflect.apply(plain, this, given) : inside(joined, this, given, plain)
  })
}

function join<Self>(
  prototype: object,
  connectionOf: (self: Self) => MongooseConnection,
  name: PropertyKey,
  at: number,
  how: (joined: Joined, call: Call) => unknown,
): void {
  replace(prototype, name, connectionOf, (joined, self, given, plain) => {
    const options = given[at] as { readonly session?: unknown; readonly readPreference?: unknown } | undefined
    const session = options?.session ?? undefined
    // The application has chosen a session from elsewhere.
    if (session !== undefined && handleBehind(session) !== joined.handle) return Reflect.apply(plain, self, given)
    // Mongoose 7 passes a callback to some methods.
    const respond = typeof given.at(-1) === 'function' ? (given.pop() as Method) : undefined
    // A transaction reads only from the primary, and the driver refuses a query that prefers another member.
    if (options?.readPreference !== undefined) given[at] = { ...options, readPreference: 'primary' }
    const answer = how(joined, {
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

function joinedOn(connection: MongooseConnection): Joined | undefined {
  const work = workInTransaction()
  const handle = handleBehind(work?.tx)
  if (work === undefined || handle === undefined) return undefined
  return handle.client === connection.getClient() ? { work, handle } : undefined
}

function read({ handle }: Joined, call: Call): unknown {
  if (handle.isClosed) return handle.ended().then(() => sendIn(undefined, call))
  if (call.collection === '') handle.writes.add()
  // The `bulkWrite` of a connection makes ids and runs validators, so it cannot be repeated.
  return call.collection === '' ? handle.call(async (session) => await sendIn(session, call)) : handle.send(call)
}

function write(joined: Joined, call: Call): unknown {
  if (!joined.handle.isClosed) return read(joined, call)
  return admitLate(joined).then(() => {
    joined.work.reportLateWrite?.()
    return sendIn(undefined, call)
  })
}

/** Mongoose reads a cursor with `toArray`, a moment after it has made it. */
function build(joined: Joined, call: Call): unknown {
  const { handle } = joined
  const isLate = handle.isClosed
  const made = (isLate ? sendIn(undefined, call) : handle.build(call)) as Partial<
    Record<'toArray' | 'execute', () => Promise<unknown>>
  >
  const finish = made.toArray === undefined ? 'execute' : 'toArray'
  const plain = made[finish]
  if (plain === undefined) return made
  if (!isLate) void handle.awaitAtEnd(nextTurn())
  if (!isLate && finish === 'toArray') return made
  made[finish] = (...given) => {
    const run = () => Reflect.apply(plain, made, given)
    if (!isLate) return handle.call(run)
    return (finish === 'toArray' ? handle.ended() : admitLate(joined)).then(run)
  }
  return made
}

function sendIn(session: MongoSession | undefined, call: Call): unknown {
  return call.apply(withSession(call.given, call.at, session))
}

/**
 * Waits for the end of the transaction. If it was not committed, its retry sends the call again, so that must not commit by
 * itself. A route that has refused its request is the exception: its late writes are usually a log of the refusal.
 */
async function admitLate({ work, handle }: Joined): Promise<void> {
  await handle.ended()
  const isRefusal = work.allowsLateQueries === true && !handle.isCutOff && failureOf(handle.failure) === 'other'
  if (handle.isCommitted || isRefusal) return
  throw new OnceError(
    'NOT_A_TRANSACTION',
    'A write was not sent: the request, message or step that started it has failed or was cut off, and a retry would repeat it',
    { hint: 'Await all writes, for instance with Promise.allSettled(). Start independent tasks with outside().' },
  )
}
