/**
 * The driver below Mongoose: calls that pass no joined model, such as those on `connection.db` or on a second client.
 *
 * They join if the work has started their session (./mongoose-user-session.ts). Other writes commit by themselves, and get a warning.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import type { CallOptions, MongoSession } from '../driver-types.ts'
import { PREFIX } from '../schema/collection-declaration.ts'
import { BUILDERS, CALLS, type Method } from './bound-collection.ts'
import { handleBehind } from './handle.ts'
import { sendJoined } from './mongoose-calls.ts'
import { starters } from './mongoose-user-session.ts'
import { isWrite } from './write-detection.ts'

export type DriverClasses = Record<'Collection' | 'Db' | 'MongoClient', { readonly prototype: object }>

/** Only a collection has the names, and a client has no `client`. */
interface Receiver {
  readonly client?: unknown
  readonly dbName?: string
  readonly collectionName?: string
}

const SAME_CLIENT = {
  way: 'connection.db or a session from elsewhere',
  cure: 'use a model or connection.collection(), call mongoose.startSession() inside the handler',
}
const SECOND_CLIENT = {
  way: 'a second client or connection',
  cure: "use the store's connection (useDb() for another database), write to another cluster in a job",
}

export function watchDriver({ Collection, Db, MongoClient }: DriverClasses): void {
  for (const [name, at] of [...CALLS, ...BUILDERS]) watch(Collection.prototype, String(name), at)
  watch(Db.prototype, 'command', 1)
  watch(MongoClient.prototype, 'bulkWrite', 1)
}

function watch(prototype: object, method: string, at: number): void {
  const plain = Reflect.get(prototype, method) as Method | undefined
  if (plain === undefined) return
  Reflect.set(prototype, method, function (this: Receiver, ...given: unknown[]) {
    const apply = (all: readonly unknown[]) => Reflect.apply(plain, this, all)
    const { client, dbName: database = '', collectionName: collection = '' } = this
    const session = (given[at] as CallOptions | undefined)?.session
    const starter = session == null ? undefined : starters.get(session)
    if (starter?.handle.isCommitted === false)
      return sendJoined(starter, { database, collection, method, given, at, apply })
    if (method !== 'command' && !collection.startsWith(PREFIX) && isWrite({ method, given }))
      warnIfBeside(client ?? this, collection || 'the collections of a bulkWrite', session)
    return apply(given)
  })
}

function warnIfBeside(client: unknown, collection: string, session: MongoSession | undefined): void {
  const work = workInTransaction()
  const handle = handleBehind(work?.tx)
  if (handle === undefined || handle.isClosed) return
  // The store has several views of its session, which share this member.
  if (session != null && Reflect.get(session, 'transaction') === Reflect.get(handle.lent, 'transaction')) return
  const { way, cure } = handle.client === client ? SAME_CLIENT : SECOND_CLIENT
  work?.origin?.reporter.report(
    'pool-beside-transaction',
    `A write to ${collection} went through ${way}, so it is not part of the guarded transaction and a retry repeats it: ` +
      `${cure}, or use outside() if this is intended`,
  )
}
