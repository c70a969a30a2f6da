/**
 * The list of unaccounted calls.
 *
 * @module
 */

import type { UnaccountedEffect } from '../../../../contracts/store/effect/unaccounted-calls.ts'
import type { WriteOf } from '../../../../contracts/store/job/job-changes.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { UNACCOUNTED, UNACCOUNTED_FORMAT, type UnaccountedDocument } from './documents.ts'
import type { Read, ReadLeased } from './rows.ts'

/** The calls that wait for a person, oldest first. */
export async function openCalls(
  database: MongoDatabase,
  filter: Document,
  limit?: number,
): Promise<UnaccountedEffect[]> {
  const found = await database.run('listing effects', () =>
    readEntries(database, { ...filter, accountedAt: null }, { limit }),
  )
  return found.map(({ operation: id, scope, effect, providerKey, applied, cause, foundAt, now }) => {
    return {
      id,
      scope,
      effect,
      providerKey,
      applied,
      ...(cause && { cause }),
      ageMs: now.getTime() - foundAt.getTime(),
    }
  })
}

/** Oldest first. Throws the driver's errors. */
export async function readEntries(
  database: MongoDatabase,
  filter: Document,
  { limit, session }: { readonly limit?: number | undefined; readonly session?: MongoSession },
): Promise<Read<UnaccountedDocument>[]> {
  const pipeline = [
    { $match: filter },
    { $sort: { foundAt: 1 } },
    ...(limit === undefined ? [] : [{ $limit: limit }]),
    { $set: { now: NOW } },
  ]
  const list = database.collection(UNACCOUNTED)
  const found = await list.aggregate<Read<UnaccountedDocument>>(pipeline, { session }).toArray()
  for (const one of found) refuseNewerFormat('An unaccounted call', one, UNACCOUNTED_FORMAT)
  return found
}

/** A filter for the entries of the job with this `life`. A comma follows it in each id, and a hyphen is the next character. */
export function entriesOf(life: string): Document {
  return { _id: { $gt: `["${life}"`, $lt: `["${life}"-` } }
}

/** Throws the driver's errors. */
export async function listCall(
  database: MongoDatabase,
  session: MongoSession,
  { _id: operation, scope, job, now }: ReadLeased,
  { name: effect, providerKey, applied, cause }: WriteOf<'listCall'>,
): Promise<void> {
  const list = database.collection(UNACCOUNTED)
  const _id = JSON.stringify([job.life, effect, providerKey])
  const foundAt = (await list.findOne({ _id, accountedAt: null }, { session }))?.foundAt ?? now
  const entry = {
    _id,
    format: UNACCOUNTED_FORMAT,
    operation,
    scope,
    effect,
    providerKey,
    applied,
    ...(cause && { cause }),
    foundAt,
    accountedAt: null,
  }
  await list.replaceOne({ _id }, entry, { session, upsert: true })
}
