/**
 * Calls of Mongoose in a work: sent in its transaction, sent after its end, or refused by name.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { isLateBranch, lateWrite, mayWriteAgain } from '../../../../domain/transaction/late-writes.ts'
import { nextTurn } from '../../../../shared/fake-timer-safe-waits.ts'
import type { CallOptions } from '../driver-types.ts'
import { BUILDERS, type Call, type Method, withSession } from './bound-collection.ts'
import { type Handle, handleBehind } from './handle.ts'
import { refusalFor } from './refusals.ts'
import { tagIfTransactionError } from './unhandled-rejection-filter.ts'
import { isWrite } from './write-detection.ts'

export interface Joined {
  readonly work: WorkInTransaction
  readonly handle: Handle
}

/** A transaction has its own. Mongoose leaves out those of the schema only if it sees the session. */
const CONCERNS = ['readConcern', 'writeConcern', 'w', 'j', 'wtimeout']
/** The methods of cursors and bulk builders that send commands. Iterators and streams call `next`. */
const SENDERS = ['toArray', 'next', 'tryNext', 'hasNext', 'explain', 'execute']

/** The work around the caller, if its transaction is on this client. */
export function joinedOn(client: unknown): Joined | undefined {
  const work = workInTransaction()
  const handle = handleBehind(work?.tx)
  return work !== undefined && handle !== undefined && handle.client === client ? { work, handle } : undefined
}

export function sendJoined(joined: Joined, asked: Call): unknown {
  const call = joined.handle.isClosed ? forLater(joined, asked) : forTransaction(asked)
  const fail = (error: unknown): never => {
    const name = nameOf(call)
    throw tagIfTransactionError(refusalFor(error, name, joined.handle.failure) ?? error, name)
  }
  return BUILDERS.has(call.method) ? build(joined, call, fail) : send(joined, call).catch(fail)
}

function forTransaction(call: Call): Call {
  const given = [...call.given]
  const options = Object.entries(given[call.at] ?? {}).filter(([name]) => !CONCERNS.includes(name))
  // The driver refuses a query if it, its schema or the client prefers another node.
  given[call.at] = { ...Object.fromEntries(options), readPreference: 'primary' }
  return { ...call, given }
}

/** A late call keeps its session only for a transaction of the application. */
function forLater({ handle }: Joined, call: Call): Call {
  const session = (call.given[call.at] as CallOptions | undefined)?.session
  if (session !== handle.lent && session?.inTransaction() === true) return call
  return { ...call, given: withSession(call.given, call.at, undefined) }
}

function send(joined: Joined, call: Call): Promise<unknown> {
  const { handle } = joined
  if (handle.isClosed) return awaitEnd(joined, call).then(() => call.apply(call.given))
  if (isLateBranch(joined.work) && isWrite(call)) return Promise.reject(lateWrite(joined.work, nameOf(call)))
  if (call.collection !== '') return handle.send(call)
  // The `bulkWrite` of a connection makes ids and runs validators, so it cannot be repeated.
  handle.writes.add()
  return handle.call(async (session) => await call.apply(withSession(call.given, call.at, session)))
}

function build(joined: Joined, call: Call, fail: (error: unknown) => never): unknown {
  const { handle } = joined
  const isLate = handle.isClosed
  const made = (isLate ? call.apply(call.given) : handle.build(call)) as Record<string, Method | undefined>
  // Mongoose reads a cursor with `toArray`, a moment after it has made it.
  if (!isLate) void handle.awaitAtEnd(nextTurn())
  /** The driver's methods call each other, and the handle must see their errors as they are. */
  let isSending = false
  for (const name of SENDERS) {
    const plain = made[name]
    if (plain === undefined) continue
    made[name] = async (...given) => {
      const run = async () => await Reflect.apply(plain, made, given)
      if (isSending) return await run()
      isSending = true
      try {
        if (isLate) await awaitEnd(joined, call)
        return await (!isLate && name === 'execute' ? handle.call(run) : run())
      } catch (error) {
        // The server refuses `explain` without ending the transaction.
        if (!isLate && name !== 'explain') handle.failed(error)
        return fail(error)
      } finally {
        // The handle may read the cursor again, after a conflict.
        isSending = name === 'toArray'
      }
    }
  }
  return made
}

/** A write may commit by itself only after the commit of its work. */
async function awaitEnd({ work, handle }: Joined, call: Call): Promise<void> {
  await handle.ended()
  if (!isWrite(call) || mayWriteAgain(work)) return
  if (!handle.isCommitted || isLateBranch(work)) throw lateWrite(work, nameOf(call))
  work.reportLateWrite?.(nameOf(call))
}

function nameOf({ collection, method }: Call): string {
  return `${collection || 'connection'}.${method}`
}
