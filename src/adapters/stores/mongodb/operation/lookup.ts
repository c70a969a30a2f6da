/**
 * Lookup: the live record of a key, by the database's clock.
 *
 * @module
 */

import type { FoundRecord } from '../../../../contracts/store/operation/operation-store.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import { type FinishedDocument, HOLDS_KEY, OPERATION_FORMAT, OPERATIONS, type UnfinishedDocument } from './documents.ts'

type Found = (FinishedDocument | UnfinishedDocument<{ readonly leaseUntil: Date | null }>) & { readonly now: Date }

/** Throws the driver's errors. Without a session it reads what a majority has. */
export async function lookup(
  database: MongoDatabase,
  id: string,
  session?: MongoSession,
): Promise<FoundRecord | undefined> {
  const records = database.collection(OPERATIONS)
  const pipeline = [{ $match: { _id: id } }, { $match: { $expr: HOLDS_KEY } }, { $set: { now: NOW } }]
  const [found] = await records.aggregate<Found>(pipeline, { session }).toArray()
  if (found === undefined) return undefined
  refuseNewerFormat('The record', found, OPERATION_FORMAT)
  const { scope, token, fingerprint } = found
  if (!('expiresAt' in found)) {
    const leftMs = Number(found.job?.leaseUntil ?? 0) - found.now.getTime()
    const leaseLeftMs = leftMs > 0 ? leftMs : null
    return { id, scope, token, fingerprint, state: found.state, leaseLeftMs }
  }
  if (found.provisional === true && session === undefined) {
    const final = await records.updateOne({ _id: id, token }, { $unset: { provisional: '' } })
    // An operator has undone the outcome meanwhile.
    if (final.matchedCount === 0) return await lookup(database, id)
  }
  const { state, notApplied, outcomeVersion, outcome, now } = found
  const hasResponse = found.responseExpiresAt !== undefined && found.responseExpiresAt > now
  return {
    id,
    scope,
    token,
    fingerprint,
    state,
    notApplied,
    outcomeVersion,
    outcome,
    response: hasResponse ? found.response : undefined,
    retentionLeftMs: found.expiresAt.getTime() - now.getTime(),
  }
}
