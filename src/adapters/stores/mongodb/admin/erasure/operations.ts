/**
 * Erasing operations, and the search for them.
 *
 * @module
 */

import {
  ERASED,
  type ErasedOperations,
  type ErasePage,
  type Found,
  type OperationLeft,
  type OperationsToErase,
  type Searched,
  type StoredOperation,
} from '../../../../../contracts/store/admin/eraser.ts'
import type { Act } from '../../../../../contracts/store/admin-act.ts'
import { matcherOf } from '../../../../../domain/stored/causes.ts'
import { randomUUID } from '../../../../../shared/crypto.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import { literal } from '../../connection/expressions.ts'
import type { MongoSession } from '../../driver-types.ts'
import { STEP_FORMAT, STEPS, UNACCOUNTED } from '../../job/documents.ts'
import { OPERATION_FORMAT, OPERATIONS, type OperationDocument } from '../../operation/documents.ts'
import { audit } from '../../schema/audit-log-documents.ts'
import { UNDO } from '../../schema/undo-documents.ts'
import { inBatches } from '../batches.ts'
import { pageById, SEARCHING } from './pages.ts'

const RECORDS = [OPERATIONS, OPERATION_FORMAT] as const
/** Of one payload or outcome that the search returns. */
const CONTENT_BYTES_MAX = 32_768
/** The details of these events are this package's own words. */
const HAS_OWN_DETAIL = { $in: ['$$this.event', ['resolved', 'undone', 'replaced', 'unaccounted']] }

const IS_FINAL = { $and: [{ $in: ['$state', ['succeeded', 'rejected']] }, { $not: '$provisional' }] }
const HEAD = {
  format: 1,
  scope: 1,
  state: 1,
  provisional: 1,
  isErased: { $eq: [{ $binarySize: '$fingerprint.value' }, 0] },
}

/** A claim has no scope and no state. */
interface Head extends Pick<OperationDocument, '_id' | 'state'> {
  readonly scope?: string
  readonly provisional?: true
  readonly isErased: boolean
}

interface Judged {
  readonly id: string
  /** Undefined if it can be erased. */
  readonly reason: OperationLeft | undefined
}

const EMPTIED_JOB = {
  payload: null,
  reason: null,
  events: {
    $map: {
      input: '$job.events',
      in: { $cond: [HAS_OWN_DETAIL, '$$this', { $mergeObjects: ['$$this', { detail: null }] }] },
    },
  },
}

/** States and provider keys stay, so that a late webhook still finds its call decided. */
const EMPTIED_STEP = {
  result: null,
  effect: {
    $cond: ['$effect', { $mergeObjects: ['$effect', { request: 'null', requestHash: '', facts: null }] }, '$$REMOVE'],
  },
}

const WITHOUT_HASHES = { $unset: ['idHash', 'extraHashes', 'effect.referenceHash'] }

export async function eraseOperations(
  database: MongoDatabase,
  batch: OperationsToErase,
  act: Act | undefined,
): Promise<ErasedOperations> {
  const { scope } = batch
  const { rows, after } = await pageById<Head>(database, RECORDS, { ...batch, first: batch.id, last: batch.id }, [
    { $project: HEAD },
  ])
  const found = await database.run(SEARCHING, () => judged(database, undefined, scope, rows))
  if (act === undefined) return { erased: erasable(found).length, left: leftOf(found), after }
  // An operation that release 0.3.0 has erased may still have the hashes of its calls.
  const $in = rows.flatMap((head) => (head.isErased && isInScope(head, scope) ? head._id : []))
  if ($in.length > 0) {
    const erased = { operation: { $in }, 'effect.requestHash': '', format: STEP_FORMAT }
    await database.run('erasing operations', () => database.collection(STEPS).updateMany(erased, [WITHOUT_HASHES]))
  }
  const { done, held } = await inBatches(database, 'erasing operations', erasable(found), (ids, session) =>
    erase(database, session, scope, ids, act),
  )
  const left = leftOf([...found, ...done, ...held.map((id) => ({ id, reason: 'busy' as const }))])
  return { erased: erasable(done).length, left, after }
}

function erasable(all: readonly Judged[]): string[] {
  return all.flatMap(({ id, reason }) => (reason === undefined ? id : []))
}

function leftOf(all: readonly Judged[]): ErasedOperations['left'] {
  return all.flatMap(({ id, reason }) => (reason === undefined ? [] : { id, reason }))
}

/** A scope is a JSON list, so `["acme",` begins exactly the longer scopes of `["acme"]`. */
function isInScope(head: Head, scope: string): boolean {
  return head.scope === scope || head.scope?.startsWith(`${scope.slice(0, -1)},`) === true
}

async function judged(
  database: MongoDatabase,
  session: MongoSession | undefined,
  scope: string,
  heads: readonly Head[],
): Promise<Judged[]> {
  const mine = heads.filter((head) => !head.isErased && isInScope(head, scope))
  if (mine.length === 0) return []
  const open = { accountedAt: null, operation: { $in: mine.map(({ _id }) => _id) } }
  const calls = await database
    .collection(UNACCOUNTED)
    .find(open, { session, projection: { operation: 1 } })
    .toArray()
  return mine.map(({ _id: id, state, provisional }) => {
    if (provisional === true) return { id, reason: 'provisional' }
    if (state !== 'succeeded' && state !== 'rejected') return { id, reason: state }
    return { id, reason: calls.some(({ operation }) => operation === id) ? 'unaccounted' : undefined }
  })
}

/** Judges again, because a key may have expired and been used again since the page was read. */
async function erase(
  database: MongoDatabase,
  session: MongoSession,
  scope: string,
  wanted: readonly string[],
  { actor, reason }: Act,
): Promise<Judged[]> {
  const [records, steps] = [database.collection(OPERATIONS), database.collection(STEPS)]
  const heads = await records.find<Head>({ _id: { $in: wanted } }, { session, projection: HEAD }).toArray()
  const all = await judged(database, session, scope, heads)
  const ids = erasable(all)
  if (ids.length === 0) return all
  const own = { operation: { $in: ids } }
  const newer = await steps.findOne({ ...own, format: { $gt: STEP_FORMAT } }, { session, projection: { format: 1 } })
  if (newer !== null) refuseNewerFormat('A step', newer, STEP_FORMAT)
  const emptied = {
    outcome: null,
    outcomeVersion: { $cond: ['$notApplied', '$outcomeVersion', ERASED] },
    purgeAt: { $cond: ['$job.refused', '$purgeAt', '$expiresAt'] },
    'fingerprint.value': literal(new Uint8Array()),
    'fingerprint.keyId': null,
    job: { $cond: ['$job', { $mergeObjects: ['$job', EMPTIED_JOB, { revision: randomUUID() }] }, '$$REMOVE'] },
  }
  const removed = ['response', 'responseExpiresAt', 'fingerprint.memberDigests', 'job.trace']
  await records.updateMany({ _id: { $in: ids } }, [{ $set: emptied }, { $unset: removed }], { session })
  await steps.updateMany(own, [{ $set: EMPTIED_STEP }, WITHOUT_HASHES], { session })
  await database.collection(UNDO).deleteMany(own, { session })
  await audit(database, session, [
    { act: 'operation.erase', subject: scope, actor, reason, detail: JSON.stringify({ ids }) },
  ])
  return all
}

interface Searchable
  extends Head,
    Pick<StoredOperation, 'kind' | 'isFinished' | 'hasData' | 'digests' | 'content' | 'startedBy' | 'family'> {
  readonly isLeased: boolean
}

export async function searchOperations(
  database: MongoDatabase,
  page: Searched & ErasePage,
): Promise<Found<StoredOperation>> {
  const content = { $cond: [IS_FINAL, '$outcome', '$job.payload'] }
  const isShort = { $and: [{ $gt: [content, null] }, { $lte: [{ $binarySize: content }, CONTENT_BYTES_MAX] }] }
  const hasError = { $and: [{ $gt: ['$$this.detail', null] }, { $not: HAS_OWN_DETAIL }] }
  const errors = { $map: { input: { $ifNull: ['$job.events', []] }, in: hasError } }
  const $project = {
    ...HEAD,
    kind: { $ifNull: ['$job.kind', null] },
    startedBy: '$job.startedBy',
    family: '$job.family',
    isLeased: { $gt: ['$job', null] },
    isFinished: IS_FINAL,
    hasData: {
      $or: [{ $not: IS_FINAL }, { $gt: [content, null] }, '$response', '$job.payload', { $anyElementTrue: [errors] }],
    },
    ...(page.withContent === true && {
      digests: '$fingerprint.memberDigests',
      content: { $cond: [isShort, content, '$$REMOVE'] },
    }),
  }
  const mayBeCaused = matcherOf(page.marks)
  const { rows, after } = await pageById<Searchable>(database, RECORDS, page, [{ $project }])
  const named = rows.filter((one) => one.scope?.startsWith(page.scopeStart) === true || mayBeCaused(one))
  const withSteps = await withDataInSteps(
    database,
    named.filter((one) => one.isLeased && !one.hasData && !one.isErased),
  )
  const found = named.map((one) => {
    const { _id: id, scope = '', kind, startedBy, family, isFinished, isErased, hasData, digests, content: text } = one
    const facts = { isFinished, isErased, hasData: hasData || withSteps.includes(id), mayBeOldRun: false }
    return { id, scope, kind, startedBy, family, ...facts, digests, content: text }
  })
  return { found, after }
}

async function withDataInSteps(database: MongoDatabase, heads: readonly Head[]): Promise<readonly string[]> {
  if (heads.length === 0) return []
  const $or = [{ result: { $ne: null } }, { 'effect.request': { $nin: [null, 'null'] } }]
  const pipeline = [
    { $match: { operation: { $in: heads.map(({ _id }) => _id) }, $or } },
    { $group: { _id: '$operation' } },
  ]
  const found = await database.run(SEARCHING, () => database.collection(STEPS).aggregate(pipeline).toArray())
  return found.map(({ _id }) => _id)
}
