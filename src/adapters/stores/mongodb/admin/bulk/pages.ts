/**
 * The pages of `once.admin.bulk` on MongoDB. Each continues in an index, and reads no payload.
 *
 * @module
 */

import { type BulkPage, type BulkRow, type BulkShelf, NO_ACT } from '../../../../../contracts/store/admin/bulk.ts'
import { isRedriveFor } from '../../../../../domain/inbox/fallback/redrive-reason.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document } from '../../driver-types.ts'
import { WAITING } from '../../inbox/documents.ts'
import { HAS_DUE_TIME, HAS_FAILED, JOBS, type JobDocument } from '../../job/documents.ts'
import { versionOf } from '../../job/rows.ts'
import { BY, type MessageDocument } from '../../outbox/documents.ts'
import { WITHOUT_CONTENT } from '../../outbox/parking.ts'
import { seqOf } from '../../outbox/seq.ts'
import type { OutboxCalls } from '../../outbox/snapshot-calls.ts'
import { AUDIT } from '../../schema/audit-log-documents.ts'

const DOING = 'reading rows for an act on many'
const SORTED_MAX = 10_000

export function pageOf(calls: OutboxCalls, shelf: BulkShelf, page: BulkPage): Promise<BulkRow[]> {
  const { database } = calls
  if (shelf === 'inboxWaiting') return database.run(DOING, () => deliveries(database, page))
  if (shelf === 'outboxParked') return events(calls, 'parked', page)
  if (shelf === 'outboxQuarantine') return events(calls, 'quarantined', page)
  return database.run(DOING, () => operations(database, shelf, page))
}

async function operations(database: MongoDatabase, state: JobDocument['state'], page: BulkPage) {
  const { after, limit, reason } = page
  const [atMs, id] = JSON.parse(after ?? '[0,""]') as [number, string]
  const at = new Date(atMs)
  const filter = { state, 'job.createdAt': { $gte: at }, $nor: [{ 'job.createdAt': at, _id: { $lte: id } }] }
  const projection = { 'job.payload': 0, 'job.events': 0 }
  const options = { sort: { 'job.createdAt': 1, _id: 1 }, limit, projection }
  const byId = new Map<string, JobDocument>()
  for (const [hint, range] of await rangesOf(database, page)) {
    const read = database.collection(JOBS).find<JobDocument>({ ...filter, ...range }, { ...options, hint })
    for (const one of await read.toArray()) byId.set(one._id, one)
  }
  const found = [...byId.values()]
    .sort((one, other) => +one.job.createdAt - +other.job.createdAt || (one._id < other._id ? -1 : 1))
    .slice(0, limit)
  const ids = found.map(({ _id }) => _id)
  const redrivenAt = await lastRedrives(database, 'operation.redrive', ids, reason)
  return found.map(({ _id, scope, token, job }) => ({
    id: _id,
    position: JSON.stringify([job.createdAt.getTime(), _id]),
    name: job.kind,
    scope,
    reason: job.version < 0 ? 'cancelled' : job.failures > 0 || job.claims > 2 ? 'failed' : 'none',
    lastError: job.reason,
    sinceMs: job.createdAt.getTime(),
    version: reason === NO_ACT ? undefined : versionOf({ token, state, job }),
    wasRedriven: (redrivenAt.get(_id) ?? -1) >= job.createdAt.getTime(),
  }))
}

/** By index. Few jobs are sorted, so that healthy ones need not be passed. Many are found sooner in the order of their age. */
async function rangesOf(database: MongoDatabase, { kind, isFailed }: BulkPage): Promise<[string, Document][]> {
  if (kind === undefined && !isFailed) return [['unfinished', {}]]
  const wanted = { ...(kind !== undefined && { 'job.kind': kind }), ...(isFailed && { $or: HAS_FAILED }) }
  const hint = isFailed ? 'troubled' : 'due'
  const timed = { ...wanted, ...HAS_DUE_TIME }
  const count = await database.collection(JOBS).countDocuments(timed, { hint, limit: SORTED_MAX })
  if (count === SORTED_MAX) return [['unfinished', wanted]]
  return [
    [hint, timed],
    ['troubled', { ...wanted, 'job.dueAt': { $type: 'null' } }],
  ]
}

/** Lane by lane, because the index has the state between lane and seq. */
function events(calls: OutboxCalls, state: string, { after, limit, reason }: BulkPage): Promise<BulkRow[]> {
  const [afterLane, afterSeq] = JSON.parse(after ?? '[0,0]') as [number, number]
  return calls.read(DOING, async (reading) => {
    const lanes = await calls.lanes.find({ _id: { $gte: afterLane } }, { sort: { _id: 1 } }).toArray()
    const found: MessageDocument[] = []
    for (const { _id: lane } of lanes) {
      if (found.length === limit) break
      const filter = { lane, state, seq: { $gt: calls.stamp(lane === afterLane ? afterSeq : 0) } }
      const page = { hint: BY.place, sort: { seq: 1 }, limit: limit - found.length, projection: WITHOUT_CONTENT }
      found.push(...(await calls.messages.find(filter, { ...reading, ...page }).toArray()))
    }
    const ids = found.map(({ id }) => id)
    const redrivenAt = await lastRedrives(calls.database, 'outbox.redrive', ids, reason)
    return found.map((message) => ({
      id: message.id,
      position: JSON.stringify([message.lane, seqOf(message.seq)]),
      name: message.topic,
      reason: String(message.reason),
      lastError: message.lastError ?? null,
      sinceMs: (message.quarantinedAt ?? message.createdAt).getTime(),
      wasRedriven: redrivenAt.has(message.id),
    }))
  })
}

async function deliveries(database: MongoDatabase, { after, limit, reason, consumer }: BulkPage): Promise<BulkRow[]> {
  const waiting = database.collection(WAITING)
  const [seq, id] = JSON.parse(after ?? '[0,""]') as [number, string]
  // Two processes may have given their rows one seq. So the index finds the end of the page, and the id breaks ties.
  const filter = { seq: { $gte: seq }, $nor: [{ seq, _id: { $lte: id } }], ...(consumer && { consumer }) }
  const ending = { hint: 'oldest', sort: { seq: 1 }, skip: limit - 1, projection: { seq: 1 } }
  const last = await waiting.findOne(filter, ending)
  const options = { hint: 'oldest', sort: { seq: 1, _id: 1 }, limit, projection: { transport: 0, body: 0 } }
  const range = { $gte: seq, $lte: last?.seq ?? Number.MAX_SAFE_INTEGER }
  return (await waiting.find({ ...filter, seq: range }, options).toArray()).map((row) => ({
    id: row._id,
    position: JSON.stringify([row.seq, row._id]),
    name: row.topic,
    type: row.type ?? undefined,
    consumer: row.consumer,
    messageId: row.messageId,
    reason: row.reason,
    lastError: row.lastError,
    sinceMs: row.receivedAt.getTime(),
    wasRedriven: row.history.some(isRedriveFor(reason)),
  }))
}

/** By subject: the time of the last redrive with this reason. */
async function lastRedrives(database: MongoDatabase, act: string, subjects: readonly string[], reason: string) {
  if (reason === NO_ACT) return new Map<string, number>()
  const options = { hint: 'subject', sort: { at: 1 }, projection: { subject: 1, at: 1 } }
  const found = await database
    .collection(AUDIT)
    .find({ subject: { $in: subjects }, act, reason }, options)
    .toArray()
  return new Map(found.map(({ subject, at }) => [subject, at.getTime()]))
}
