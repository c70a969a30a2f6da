/**
 * The finder on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { Finder, OperationRow } from '../../../../../contracts/store/admin/finder.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document } from '../../driver-types.ts'
import { LATEST, STEPS, UNFINISHED } from '../../job/documents.ts'
import { HOLDS_KEY, LAST_PURGED_FIRST, OPERATIONS } from '../../operation/documents.ts'
import { missingIndexes } from '../../schema/check.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'
import { ROUTES } from '../secret-and-route-documents.ts'
import { messageFinder, type Read } from './messages.ts'

/** A record of a transaction has only the time of its end, and none if an earlier release wrote it. */
const AT = { $ifNull: ['$job.createdAt', '$finishedAt'] }
const ROW = {
  _id: 0,
  id: '$_id',
  scope: 1,
  state: 1,
  kind: { $ifNull: ['$job.kind', '$$REMOVE'] },
  atMicros: { $ifNull: [{ $multiply: [{ $toDouble: AT }, 1_000] }, '$$REMOVE'] },
}

export function reader(database: MongoDatabase): Read {
  return (from, pipeline, hint) =>
    database.run('searching', () => database.collection(from).aggregate<never>(pipeline, { hint }).toArray())
}

export function mongoFinder(database: MongoDatabase): Finder {
  const read = reader(database)
  const values = async (from: CollectionDeclaration, field: string, pipeline: readonly Document[], hint?: string) => {
    const rows = await read<{ value?: string }>(from, [...pipeline, { $project: { _id: 0, value: `$${field}` } }], hint)
    return rows.map(({ value }) => value ?? '')
  }
  return {
    ...messageFinder(read),
    operations: (ids) => read(OPERATIONS, [{ $match: { _id: { $in: ids }, $expr: HOLDS_KEY } }, { $project: ROW }]),
    newestRuns: (ids) => values(LATEST, 'job', [{ $match: { _id: { $in: ids } } }]),
    callers: (key, $limit) =>
      values(STEPS, 'operation', [
        { $match: { $or: [{ 'effect.providerKey': key }, { 'effect.formerKeys': key }] } },
        { $limit },
      ]),
    routes: ($limit) => values(ROUTES, 'name', [{ $limit }]),
    async sampleScopes($limit) {
      const scopes = await values(OPERATIONS, 'scope', [{ $sort: { _id: 1 } }, { $limit }])
      const isWhole = scopes.length < $limit
      if (!isWhole) {
        const unfinished = [{ $match: { state: { $in: UNFINISHED } } }, { $sort: { state: -1 } }, { $limit }]
        scopes.push(...(await values(OPERATIONS, 'scope', unfinished, 'unfinished')))
        scopes.push(...(await values(OPERATIONS, 'scope', [...LAST_PURGED_FIRST, { $limit }])))
      }
      return { values: [...new Set(scopes)].filter((scope) => scope !== ''), isWhole }
    },
    async scopes(first, end, $limit) {
      const missing = await missingIndexes(database, OPERATIONS)
      if (missing?.some(({ name }) => name === 'scope') ?? true) return undefined
      const distinct = [{ $match: { scope: { $gte: first, $lt: end } } }, { $group: { _id: '$scope' } }, { $limit }]
      return await values(OPERATIONS, '_id', distinct, 'scope')
    },
    async inPeriod(scopes, fromMs, before, $limit) {
      const last = new Date(Math.floor(before.atMicros / 1_000))
      const range = { $gte: new Date(fromMs), $lte: last }
      const isBefore = { $or: [{ $lt: [AT, last] }, { $lt: ['$_id', { $literal: before.id }] }] }
      const rows: OperationRow[] = []
      for (const times of [{ 'job.createdAt': range }, { 'job.createdAt': null, finishedAt: range }]) {
        const $match = { scope: { $in: scopes }, ...times, $expr: { $and: [HOLDS_KEY, isBefore] } }
        const $sort = { 'job.createdAt': -1, finishedAt: -1, _id: -1 }
        rows.push(
          ...(await read<OperationRow>(OPERATIONS, [{ $match }, { $sort }, { $limit }, { $project: ROW }], 'scope')),
        )
      }
      return rows
    },
  }
}
