/**
 * Short transactions: the short ones of this part, and their answers if another transaction is in the way.
 *
 * @module
 */

import { isOnceError } from '../../../../shared/errors.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { mayBeStale } from '../connection/errors.ts'
import type { MongoSession } from '../driver-types.ts'

type Work<T> = (session: MongoSession) => Promise<T>

/** A moved chunk fails a transaction like a conflict, so one conflict does not yet mean `busy`. */
const TRIES = 3
/** About two seconds. */
const ACT_TRIES = 25
const AGAIN = { minMs: 5, maxMs: 200 }

/** Returns `busy` if other transactions keep holding the documents; the work then never takes effect. */
export async function unlessBusy<T>(
  database: MongoDatabase,
  doing: string,
  work: Work<T>,
  triesMax: number = TRIES,
): Promise<T | 'busy'> {
  for (let tries = 1; ; tries += 1) {
    const done = await database.transaction<{ readonly answer: T } | undefined>(
      doing,
      async (session) => ({ answer: await work(session) }),
      { onConflict: () => undefined },
    )
    if (done !== undefined) return done.answer
    if (tries === triesMax) return 'busy'
    await pause(backoffMs(tries, AGAIN))
  }
}

/**
 * The same for an operator or a webhook, which waits longer, and whose subject another process may just have stored.
 *
 * @param isMissing - Whether the answer rests on a document that was not found.
 */
export function inAct<T>(
  database: MongoDatabase,
  doing: string,
  work: Work<T>,
  isMissing: (answer: T) => boolean = (answer) => answer === 'notFound',
): Promise<T | 'busy'> {
  const caughtUp: Work<T> = async (session) => {
    const isCurrent = await database.clusterTime.catchUp(session)
    const answer = await work(session)
    if (!isCurrent && isMissing(answer)) throw mayBeStale(database.db.databaseName)
    return answer
  }
  return unlessBusy(database, doing, caughtUp, ACT_TRIES)
}

export async function orUnresolved<T>(transaction: Promise<T>): Promise<T | 'unresolved'> {
  try {
    return await transaction
  } catch (error) {
    if (isOnceError(error, 'COMMIT_UNRESOLVED')) return 'unresolved'
    throw error
  }
}
