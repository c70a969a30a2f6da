/**
 * The finder on MongoDB: where a message is.
 *
 * @module
 */

import type { Finder, InboxPlace, MessageRow, Recipient } from '../../../../../contracts/store/admin/finder.ts'
import type { Document } from '../../driver-types.ts'
import { MARKS, QUARANTINE, WAITING } from '../../inbox/documents.ts'
import { BY, IS_PARKED_OR_QUARANTINED, MESSAGES } from '../../outbox/documents.ts'
import { AUDIT } from '../../schema/audit-log-documents.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'

const ms = (field: string) => ({ $toDouble: `$${field}` })
const HELD = { topic: 1, reason: 1, attempts: 1, lastError: 1 }
const SENT = { ...HELD, id: 1, createdAtMs: ms('createdAt') }
const PENDING = { $match: { lane: { $gte: 0 }, state: 'pending' } }
const INBOX: Record<InboxPlace, CollectionDeclaration> = { waiting: WAITING, quarantined: QUARANTINE, applied: MARKS }

export type Read = <Row>(from: CollectionDeclaration, pipeline: readonly Document[], hint?: string) => Promise<Row[]>

export function messageFinder(read: Read): Pick<Finder, 'messages' | 'hasMorePending' | 'recipients' | 'acts'> {
  return {
    async messages(place, ids, pendingMax) {
      const id = { $in: ids }
      const searches: Record<typeof place, [match: Document, fields: Document, hint?: string]> = {
        pending: [{ id }, { ...SENT, atMs: ms('createdAt') }, BY.place],
        parked: [
          { id, state: 'parked', ...IS_PARKED_OR_QUARANTINED },
          { ...SENT, atMs: ms('createdAt'), dueAtMs: ms('nextAt') },
          BY.id,
        ],
        unsendable: [
          { id, state: 'quarantined', ...IS_PARKED_OR_QUARANTINED },
          { ...SENT, atMs: ms('quarantinedAt') },
          BY.id,
        ],
        published: [{ id, state: 'published' }, { ...SENT, atMs: ms('publishedAt') }, BY.publishedId],
        waiting: [
          { _id: id, reason: { $ne: 'quarantined' } },
          {
            ...HELD,
            id: '$_id',
            atMs: ms('receivedAt'),
            dueAtMs: { $cond: [{ $eq: ['$shelf', 'blocked'] }, 0, ms('dueAt')] },
            isClaimed: { $and: [{ $gt: ['$owner', null] }, { $gt: ['$dueAt', '$$NOW'] }] },
          },
        ],
        quarantined: [
          { markId: id },
          { ...HELD, id: '$markId', entryId: '$_id', atMs: ms('quarantinedAt'), createdAtMs: ms('receivedAt') },
        ],
        applied: [{ _id: id }, { id: '$_id', atMs: ms('handledAt') }],
      }
      const [$match, fields, hint] = searches[place]
      const front = place === 'pending' ? [PENDING, { $limit: pendingMax }] : []
      const from = place in INBOX ? INBOX[place as InboxPlace] : MESSAGES
      const rows = await read<Document>(from, [...front, { $match }, { $project: { _id: 0, ...fields } }], hint)
      const withoutNulls = (row: Document) => Object.entries(row).filter(([, value]) => value !== null)
      return rows.map((row) => Object.fromEntries(withoutNulls(row)) as unknown as MessageRow)
    },
    async hasMorePending(pendingMax) {
      const pipeline = [PENDING, { $project: { _id: 0, lane: 1 } }, { $skip: pendingMax }, { $limit: 1 }]
      return (await read(MESSAGES, pipeline, BY.place)).length > 0
    },
    async recipients(place, rows) {
      const grouped = ($sort: Document) =>
        read<{ _id: Recipient; seen: number }>(INBOX[place], [
          { $sort },
          { $limit: rows },
          { $group: { _id: { consumer: '$consumer', source: '$source' }, seen: { $sum: 1 } } },
        ])
      const sample = await grouped(place === 'quarantined' ? { markId: 1 } : { _id: 1 })
      const values = sample.map(({ _id }) => _id)
      if (sample.reduce((sum, { seen }) => sum + seen, 0) < rows) return { values, isWhole: true }
      const others =
        place === 'applied'
          ? await grouped({ expiresAt: -1 })
          : await read<{ _id: Recipient }>(INBOX[place], [
              { $sort: { consumer: 1 } },
              { $group: { _id: '$consumer', source: { $first: '$source' } } },
              { $project: { _id: { consumer: '$_id', source: '$source' } } },
            ])
      return { values: [...values, ...others.map(({ _id }) => _id)], isWhole: false }
    },
    acts: (subjects, limit) =>
      read(
        AUDIT,
        [
          { $match: { subject: { $in: subjects } } },
          { $sort: { at: -1, position: -1 } },
          { $limit: limit },
          { $project: { _id: 0, act: 1, subject: 1, actor: 1, reason: 1, detail: 1, atMs: ms('at') } },
        ],
        'subject',
      ),
  }
}
