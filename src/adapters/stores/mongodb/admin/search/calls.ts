/**
 * The call finder on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { CallFinder, CallRow, HashedPart } from '../../../../../contracts/store/admin/call-finder.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document } from '../../driver-types.ts'
import { HAS_FACTS, HAS_RESULT, STEPS, UNFINISHED } from '../../job/documents.ts'
import { LAST_PURGED_FIRST, OPERATIONS } from '../../operation/documents.ts'
import { mongoFinder, reader } from './finder.ts'

const PARTS = {
  facts: { filter: HAS_FACTS, hash: 'effect.referenceHash', text: '$effect.facts' },
  result: { filter: HAS_RESULT, hash: 'idHash', text: '$result' },
}
const CALL = {
  _id: 0,
  operation: 1,
  effect: '$name',
  state: 1,
  providerKey: '$effect.providerKey',
  atMs: { $toDouble: '$effect.lastAttemptAt' },
}

export function mongoCallFinder(database: MongoDatabase): CallFinder {
  const read = reader(database)
  const inIndex = <Row>(part: HashedPart, condition: unknown, order: 1 | -1, $limit: number, $project: Document) => {
    const { filter, hash } = PARTS[part]
    const $sort = { [hash]: order, 'effect.firstAttemptAt': order }
    return read<Row>(STEPS, [{ $match: { ...filter, [hash]: condition } }, { $sort }, { $limit }, { $project }])
  }
  const number = async (part: HashedPart, condition: unknown, order: 1 | -1, field: string) =>
    (await inIndex<{ value: number }>(part, condition, order, 1, { value: { $toDouble: `$${field}` } }))[0]?.value
  return {
    operations: (ids) => mongoFinder(database).operations(ids),
    withHashes: (part, $in, limit) => inIndex<CallRow>(part, { $in }, -1, limit, { ...CALL, text: PARTS[part].text }),
    withFacts: ($in, $limit) =>
      read(STEPS, [
        { $match: { operation: { $in }, ...HAS_FACTS } },
        { $limit },
        { $project: { ...CALL, text: PARTS.facts.text } },
      ]),
    nextHash: (part, $gte) => number(part, { $gte }, 1, PARTS[part].hash),
    unhashedAtMs: (part) => number(part, null, -1, 'effect.firstAttemptAt'),
    async recentCallers(scopeStart, $limit) {
      // The next character of a scope is `,` or `]`, which both sort before `^`.
      const ofScope = [
        { $limit },
        { $match: { scope: { $gte: scopeStart, $lt: `${scopeStart}^` } } },
        { $project: { _id: 1 } },
      ]
      const ids = async (...given: Parameters<typeof read>) =>
        (await read<{ _id: string }>(...given)).map(({ _id }) => _id)
      const unfinished = [{ $match: { state: { $in: UNFINISHED } } }, { $sort: { state: -1, 'job.createdAt': -1 } }]
      const $in = [
        ...(await ids(OPERATIONS, [...unfinished, ...ofScope], 'unfinished')),
        ...(await ids(OPERATIONS, [...LAST_PURGED_FIRST, ...ofScope])),
      ]
      return await ids(STEPS, [{ $match: { operation: { $in }, type: 'effect' } }, { $group: { _id: '$operation' } }])
    },
  }
}
