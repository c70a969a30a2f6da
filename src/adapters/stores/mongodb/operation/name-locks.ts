/**
 * Name locks: claims that a second transaction cannot insert while the first is open.
 *
 * A further transaction, which never commits, takes them before the work's snapshot and keeps them while the work restarts after a
 * conflict. It can be lost alone, as in a fail-over, so the work's own transaction also inserts and deletes a claim for each name.
 *
 * @module
 */

import type { AnyVerdict } from '../../../../contracts/store/transaction/guarded-transaction.ts'
import type { NameLocks } from '../../../../contracts/store/transaction/name-locks.ts'
import { endByVerdict } from '../../../../domain/transaction/early-end.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { failureOf } from '../connection/classify.ts'
import { Session } from '../connection/start-commit-abort.ts'
import type { MongoHooks } from '../transaction/transaction.ts'
import { OPERATIONS } from './documents.ts'
import { insertClaims } from './take-key.ts'

export function takingNames<Verdict extends AnyVerdict, Record>(
  database: MongoDatabase,
  hooks: MongoHooks<Verdict, Record>,
  names: NameLocks | undefined,
): MongoHooks<Verdict, Record> {
  if (names === undefined) return hooks
  let holder: Session | undefined
  let taking: Promise<boolean> | undefined
  const take = async () => {
    holder = new Session(database.db, database.answerTimeoutMs)
    const ids = names.digests.map((digest) => `lock:${digest}`)
    try {
      await holder.whenListed((session) => insertClaims(database, ids, session))
      return true
    } catch (error) {
      if (failureOf(error) === 'retry') return false
      throw error
    }
  }
  return {
    ...hooks,
    async beforeSnapshot() {
      taking ??= take()
      names.areHeld = await taking
      await hooks.beforeSnapshot?.()
    },
    async ask(session) {
      const verdict = await hooks.ask(session)
      if (names.areHeld !== true || endByVerdict(verdict) !== undefined) return verdict
      await insertClaims(database, names.digests, session)
      await database.collection(OPERATIONS).deleteMany({ _id: { $in: [...names.digests] } }, { session })
      return verdict
    },
    async ended(isCommitted) {
      // A question that begins after the end must take nothing, because no end would free it.
      taking ??= Promise.resolve(false)
      await holder?.end(taking)
      await hooks.ended?.(isCommitted)
    },
  }
}
