/**
 * The calls of an effect on MongoDB. Loaded by the first comparison.
 *
 * @module
 */

import type { CallQuery, CallStore, StoredCall } from '../../../../contracts/store/admin/compared-calls.ts'
import { END_POSITION } from '../../../../contracts/store/job/signal.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import type { Document } from '../driver-types.ts'
import { JobRecords } from '../job/document-access.ts'
import { type EffectFields, STEP_FORMAT, STEPS, type StepDocument, UNACCOUNTED } from '../job/documents.ts'
import { stepDocumentOf, stepKey } from '../job/rows.ts'
import { inAct } from '../job/short-transactions.ts'
import { type FinishedDocument, OPERATIONS } from '../operation/documents.ts'
import { audit } from '../schema/audit-log-documents.ts'

type CallDocument = StepDocument & { readonly effect: EffectFields }

const READING = 'reading the calls of an effect'
const LAST_AT = 'effect.lastAttemptAt'
const ORDER = { [LAST_AT]: 1, operation: 1 }
const WITHOUT_REQUEST = { 'effect.request': 0, 'effect.requestHash': 0 }
const NEWEST = 1_000

export function mongoCalls(database: MongoDatabase): CallStore {
  return {
    page: (query) => database.run(READING, () => page(database, query)),
    async keptSinceMs(name, defaultMs) {
      const nowMs = (await database.now()).getTime()
      return await database.run(READING, async () => {
        const options = { sort: { [LAST_AT]: -1 }, limit: NEWEST, projection: { operation: 1, [LAST_AT]: 1 } }
        const newest = await find(database, { name, [LAST_AT]: { $gte: new Date(0) } }, options)
        if (newest.length === 0) return undefined
        const ends = await endsOf(database, newest)
        const retentions = newest.flatMap(({ operation, effect }) => {
          const end = ends.get(operation)
          return end === undefined ? [] : [end.expiresAt.getTime() - effect.lastAttemptAt.getTime()]
        })
        return nowMs - (retentions.length === 0 ? defaultMs : Math.min(...retentions))
      })
    },
    names: (limit) => database.run(READING, () => namesOf(database, limit)),
    accountForRows: ({ id, effect, rows, detail, memo }, { actor, reason, seen }) =>
      inAct(database, 'accounting for a difference', async (session) => {
        const records = new JobRecords(database)
        if (await records.isStale(session, seen)) return 'busy'
        const call = { ...stepKey(id, effect), effect: { $exists: true } }
        const update = { $set: { 'effect.accountedRows': rows } }
        const steps = database.collection(STEPS)
        if ((await steps.updateOne(call, update, { session })).matchedCount === 0) return 'notFound'
        const owner =
          memo &&
          (await steps.findOne(
            { ...call, 'effect.requestHash': memo.requestHash },
            { session, projection: { fence: 1 } },
          ))
        if (memo && owner) {
          const { name, result, resultVersion } = memo
          const step = { name, result, resultVersion, position: END_POSITION, type: 'memo', state: 'done' } as const
          const document = stepDocumentOf(id, { ...step, fence: BigInt(owner.fence) })
          await steps.replaceOne(stepKey(id, name), document, { session, upsert: true })
        }
        // Gives the operation a new version.
        await records.updateIn(session, id, {})
        const act = rows === null ? 'effect.accountRows.undo' : 'effect.accountRows'
        await audit(database, session, [{ act, subject: call._id, actor, reason, detail }])
        return 'accounted'
      }),
  }
}

async function page(database: MongoDatabase, query: CallQuery): Promise<StoredCall[]> {
  const calls = await find(database, filterOf(query), { sort: ORDER, limit: query.limit, projection: WITHOUT_REQUEST })
  const open = calls.filter(({ state }) => state === 'intended' || state === 'unknown')
  const ends = open.length === 0 ? undefined : await endsOf(database, open)
  const providerKey = { $in: calls.flatMap(({ effect }) => [effect.providerKey, ...effect.formerKeys]) }
  const accounted = await database
    .collection(UNACCOUNTED)
    .find({ providerKey, effect: query.effect, applied: true, cause: null, accountedAt: { $ne: null } })
    .toArray()
  return calls.map((call) => {
    refuseNewerFormat('A step', call, STEP_FORMAT)
    const { operation: id, state, result, effect } = call
    const lastAtMs = effect.lastAttemptAt.getTime()
    return {
      id,
      place: [lastAtMs, id],
      state,
      looks: effect.looks,
      attempts: effect.attempts,
      keyGeneration: effect.keyGeneration,
      evidence: effect.evidence ?? undefined,
      ended: ends?.get(id)?.state ?? null,
      providerKey: effect.providerKey,
      formerKeys: effect.formerKeys,
      result,
      facts: effect.facts ?? null,
      firstAtMs: effect.firstAttemptAt.getTime(),
      lastAtMs,
      accountedRows: effect.accountedRows ?? null,
      accountedCalls: accounted.filter(({ operation }) => operation === id).length,
    }
  })
}

/** One step through the index for each name. */
async function namesOf(database: MongoDatabase, limit: number): Promise<string[]> {
  const names: string[] = []
  while (names.length < limit) {
    const filter = { name: { $gt: names.at(-1) ?? '' }, [LAST_AT]: { $gte: new Date(0) } }
    const [call] = await find(database, filter, { sort: { name: 1 }, limit: 1, projection: { _id: 0, name: 1 } })
    if (call === undefined) break
    names.push(call.name)
  }
  return names
}

function filterOf({ effect: name, lastAttempt, fromMs, toMs, after }: CallQuery): Document {
  const end = new Date(toMs)
  const [afterMs, afterId] = after ?? [lastAttempt === 'within' ? fromMs : toMs, '']
  const start = new Date(afterMs)
  const rest = { name, $nor: [{ [LAST_AT]: start, operation: { $lte: afterId } }] }
  if (lastAttempt === 'within') return { ...rest, [LAST_AT]: { $gte: start, $lt: end } }
  // A new key resets the time of the first attempt.
  const begunEarlier = [{ 'effect.firstAttemptAt': { $lt: end } }, { 'effect.keyGeneration': { $gt: 0 } }]
  return { ...rest, [LAST_AT]: { $gte: start }, 'effect.attempts': { $gt: 1 }, $or: begunEarlier }
}

function find(database: MongoDatabase, filter: Document, options: Document): Promise<CallDocument[]> {
  return database
    .collection(STEPS)
    .find<CallDocument>(filter, { ...options, batchSize: options['limit'] })
    .toArray()
}

/** The finished operations of these calls. */
async function endsOf(database: MongoDatabase, calls: readonly CallDocument[]) {
  const filter = { _id: { $in: calls.map(({ operation }) => operation) }, state: { $in: ['succeeded', 'rejected'] } }
  const found = await database
    .collection(OPERATIONS)
    .find<Pick<FinishedDocument, '_id' | 'state' | 'expiresAt'>>(filter, { projection: { state: 1, expiresAt: 1 } })
    .toArray()
  return new Map(found.map((end) => [end._id, end]))
}
