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
import { failureOf } from '../connection/classify.ts'
import type { MongooseConnection, MongoSession } from '../driver.ts'
import { BUILDERS, CALLS, type Method, withSession } from './bound-collection.ts'
import { type Handle, handleBehind } from './handle.ts'

interface MongooseCollection {
  readonly conn: MongooseConnection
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
 * @throws {TypeError} `mongoose` is not Mongoose's default export.
 * @example
 * const store = mongodb(joinMongoose(mongoose))
 */
export function joinMongoose<C extends MongooseConnection>(mongoose: { readonly connection: C }): C {
  const classes = mongoose as { Collection?: { prototype: object }; Connection?: { prototype: object } } | undefined
  const [collection, connection] = [classes?.Collection?.prototype, classes?.Connection?.prototype]
  if (collection === undefined || connection === undefined) {
    throw new TypeError("joinMongoose() takes the default export of 'mongoose'")
  }
  if (joinedClasses.has(collection)) return mongoose.connection
  joinedClasses.add(collection)
  for (const [name, at] of CALLS) join(collection, name, at, READS.includes(name) ? read : write)
  for (const [name, at] of BUILDERS) join(collection, name, at, build)
  const startSession = Reflect.get(connection, 'startSession') as Method
  Reflect.set(connection, 'startSession', function (this: MongooseConnection, ...given: unknown[]) {
    const joined = joinedOn(this)
    if (joined === undefined) return Reflect.apply(startSession, this, given)
    if (!joined.handle.isClosed) return Promise.resolve(joined.handle.lend())
    return admitLate(joined).then(() => Reflect.apply(startSession, this, given))
  })
  return mongoose.connection
}

type Send = (session?: MongoSession) => unknown

function join(prototype: object, name: PropertyKey, at: number, how: (joined: Joined, send: Send) => unknown): void {
  const plain = Reflect.get(prototype, name) as Method
  Reflect.set(prototype, name, function (this: MongooseCollection, ...given: unknown[]) {
    const joined = joinedOn(this.conn)
    const session = (given[at] as { session?: unknown } | undefined)?.session ?? undefined
    // The application has chosen a session from elsewhere.
    if (joined === undefined || (session !== undefined && handleBehind(session) !== joined.handle)) {
      return Reflect.apply(plain, this, given)
    }
    return how(joined, (own) => Reflect.apply(plain, this, withSession(given, at, own)))
  })
}

function joinedOn(connection: MongooseConnection): Joined | undefined {
  const work = workInTransaction()
  const handle = handleBehind(work?.tx)
  if (work === undefined || handle === undefined) return undefined
  return handle.client === connection.getClient() ? { work, handle } : undefined
}

function read({ handle }: Joined, send: Send): unknown {
  return handle.isClosed ? handle.ended().then(() => send()) : handle.call(async (session) => await send(session), true)
}

function write(joined: Joined, send: Send): unknown {
  if (!joined.handle.isClosed) return read(joined, send)
  return admitLate(joined).then(() => {
    joined.work.reportLateWrite?.()
    return send()
  })
}

/** Mongoose reads a cursor with `toArray`, a moment after it has made it. */
function build(joined: Joined, send: Send): unknown {
  const { handle } = joined
  const isLate = handle.isClosed
  const made = send(isLate ? undefined : handle.lent) as Partial<Record<'toArray' | 'execute', () => Promise<unknown>>>
  const finish = made.toArray === undefined ? 'execute' : 'toArray'
  const plain = made[finish]
  if (plain === undefined) return made
  if (!isLate) void handle.awaitAtEnd(new Promise((resolve) => setImmediate(resolve)))
  made[finish] = (...given) => {
    const run = () => Reflect.apply(plain, made, given)
    if (!isLate) return handle.call(run)
    return (finish === 'toArray' ? handle.ended() : admitLate(joined)).then(run)
  }
  return made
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
