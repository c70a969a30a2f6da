/**
 * Why messages of the outbox and of the inbox stand still.
 *
 * @module
 */

import { HOLDING_FORMAT, SHARING_FORMAT } from '../../../documents/documents.ts'
import { distinct } from '../../connection/distinct.ts'
import { literal } from '../../connection/expressions.ts'
import type { Document } from '../../driver-types.ts'
import { QUARANTINE, WAITING } from '../../inbox/documents.ts'
import { BY, MESSAGE_FORMAT, MESSAGES } from '../../outbox/documents.ts'
import { MongoLanes } from '../../outbox/lanes.ts'
import { OutboxCalls } from '../../outbox/snapshot-calls.ts'
import {
  aggregated,
  type First,
  firstOf,
  firstOfEach,
  firstRows,
  type Group,
  groupsOf,
  type Look,
} from './grouping-stages.ts'

const SENT = {
  id: '$id',
  name: '$topic',
  key: '$orderingKey',
  attempts: '$attempts',
  dueAt: '$nextAt',
  lastError: '$lastError',
}
/** A pipeline has at most 1,000 stages. With more consumers, all documents are judged. */
const CONSUMERS_MAX = 500
const TYPE = { $ifNull: ['$type', '$topic'] }

const reasonIs = (reason: string) => ({ $eq: ['$reason', reason] })

export async function outbox(look: Look): Promise<Group[]> {
  const { database, still } = look
  const lanes = new MongoLanes(new OutboxCalls(database))
  const [registered, cluster] = await database.run(
    'listing outbox lanes',
    async () => [await lanes.registered(), await lanes.cluster()] as const,
  )
  const owned = registered.filter(({ leaseLeftMs }) => leaseLeftMs > 0).map(({ _id }) => _id)
  const pending = (await lanes.list()).map(({ lane }) => ({ lane, state: 'pending' }))
  const parkedOrQuarantined = ['parked', 'quarantined'].map((state) => ({ lane: { $gte: 0 }, state }))
  const unsettled = firstOfEach(look, MESSAGES, [...pending, ...parkedOrQuarantined], { lane: 1, state: 1, seq: 1 })
  const groups = await groupsOf(look, MESSAGES, MESSAGE_FORMAT, unsettled, {
    state: firstOf(
      [{ $eq: ['$state', 'quarantined'] }, 'quarantined'],
      [reasonIs('behind'), 'key-stopped'],
      [reasonIs('returned'), 'no-queue'],
      [reasonIs('refused'), 'broker-refuses'],
      [reasonIs('unconfirmed'), 'unconfirmed'],
      [{ $gt: ['$createdAt', still] }, null],
      [registered.some((lane) => lane.cluster !== cluster), 'other-cluster'],
      [true, { $cond: [{ $in: ['$lane', owned] }, 'relay-stalled', 'no-relay'] }],
    ),
    by: { $cond: [reasonIs('behind'), ['$lane', '$orderingKey'], '$topic'] },
    since: '$createdAt',
    first: { order: '$seq', lane: '$lane', ...SENT },
  })
  const shown: Group[] = []
  for (const group of groups) shown.push(group.state === 'key-stopped' ? await withBlocker(look, group) : group)
  return shown
}

async function withBlocker({ database }: Look, group: Group): Promise<Group> {
  const { lane, key: orderingKey } = group.first
  const options = { hint: BY.key, sort: { seq: 1 }, projection: SENT }
  const blocker = await database.run('looking at a stopped key', () =>
    database.collection(MESSAGES).findOne<First>({ lane, orderingKey, stopsKey: true }, options),
  )
  return { ...group, first: blocker ?? group.first }
}

export async function inbox(look: Look): Promise<Group[]> {
  const quarantined = await groupsOf(look, QUARANTINE, HOLDING_FORMAT, firstRows(look, { _id: 1 }), {
    state: 'quarantined',
    by: ['$consumer', TYPE],
    since: '$receivedAt',
    first: { id: '$_id', consumer: '$consumer', name: TYPE, lastError: { $ifNull: ['$lastError', '$reason'] } },
  })
  return [...(await waiting(look)), ...quarantined]
}

/**
 * Every message of a listener begins as `behind`, so only an earlier one of its key shows whether the key is stopped. Due messages
 * are a backlog while their consumer holds any claim.
 */
async function waiting(look: Look): Promise<Group[]> {
  const { now, still } = look
  const held = { $and: [{ $gt: ['$owner', null] }, { $gt: ['$dueAt', now] }] }
  const judged = await sharedByConsumers(look)
  const busy = await aggregated<{ _id: string }>(look, WAITING, [
    ...judged,
    { $match: { $expr: held } },
    { $group: { _id: '$consumer' } },
  ])
  const isOld = { $lte: ['$receivedAt', still] }
  const blocks = { $or: [reasonIs('no-handler'), reasonIs('quarantined'), { $and: [reasonIs('failed'), isOld] }] }
  const own = {
    order: '$seq',
    id: '$messageId',
    consumer: '$consumer',
    name: TYPE,
    key: '$orderingKey',
    attempts: '$attempts',
    dueAt: { $cond: [{ $and: [{ $lte: ['$owner', null] }, reasonIs('failed')] }, '$dueAt', null] },
    lastError: '$lastError',
  }
  const stages = [
    ...judged,
    { $project: { format: 1, key: 1, reason: 1, dueAt: 1, receivedAt: 1, held, own } },
    {
      $setWindowFields: {
        partitionBy: { $ifNull: ['$key', '$_id'] },
        output: { blocker: { $min: { $cond: [blocks, '$own', null] } } },
      },
    },
  ]
  const isBlocked = { $and: ['$blocker', { $lt: ['$blocker.order', '$own.order'] }, { $not: reasonIs('failed') }] }
  const isUntaken = { $not: { $in: ['$own.consumer', literal(busy.map(({ _id }) => _id))] } }
  const isStopped = { $eq: ['$judged', 'key-stopped'] }
  return await groupsOf(look, WAITING, SHARING_FORMAT, stages, {
    state: firstOf(
      [reasonIs('quarantined'), null],
      [{ $and: [{ $not: '$held' }, reasonIs('no-handler')] }, 'no-handler'],
      [{ $and: [{ $not: '$held' }, isBlocked] }, 'key-stopped'],
      [{ $not: isOld }, null],
      [{ $and: [{ $lte: ['$dueAt', still] }, isUntaken] }, 'no-consumer'],
      [reasonIs('failed'), 'handler-fails'],
      ['$held', 'handler-hangs'],
    ),
    by: { $cond: [isStopped, '$key', ['$own.consumer', '$own.name']] },
    since: '$receivedAt',
    first: { $cond: [isStopped, '$blocker', '$own'] },
  })
}

/** With more than `rowsMax` documents the consumers share that number, so that the backlog of one hides no other. */
async function sharedByConsumers(look: Look): Promise<Document[]> {
  const { database, rowsMax } = look
  if (rowsMax === undefined) return []
  const consumers = await database.run('listing the consumers', async () => {
    const all = database.collection(WAITING)
    const count = await all.countDocuments({}, { hint: 'oldest', limit: rowsMax + 1 })
    return count > rowsMax ? await distinct(all, 'consumer') : []
  })
  if (consumers.length === 0 || consumers.length > CONSUMERS_MAX) return []
  const share = { ...look, rowsMax: Math.max(1, Math.floor(rowsMax / consumers.length)) }
  const filters = consumers.map((consumer) => ({ consumer }))
  return firstOfEach(share, WAITING, filters, { seq: 1 })
}
