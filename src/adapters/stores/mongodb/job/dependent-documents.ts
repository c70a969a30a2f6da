/**
 * Dependent documents: removes the documents that belong to an operation when its record goes.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import type { LeasedParts } from '../operation/documents.ts'
import { LATEST, STEPS, UNACCOUNTED } from './documents.ts'
import { neededChildren } from './family.ts'
import { IS_OUTPUT } from './output.ts'

export function dependentDocuments(database: MongoDatabase): LeasedParts {
  return {
    async spared() {
      const pipeline = [{ $match: { accountedAt: null, cause: { $exists: true } } }, { $group: { _id: '$operation' } }]
      const list = database.collection(UNACCOUNTED)
      const listed = await database.run('listing effects', () => list.aggregate(pipeline).toArray())
      return listed.map(({ _id }) => _id)
    },
    needed: (children) => neededChildren(database, children),
    async remove(ids, session) {
      await database.collection(STEPS).deleteMany({ operation: { $in: ids } }, { session })
      await database.collection(LATEST).deleteMany({ job: { $in: ids } }, { session })
    },
    async removeOutput(ids, session) {
      await database.collection(STEPS).deleteMany({ operation: { $in: ids }, ...IS_OUTPUT }, { session })
    },
    async forgetRequests(ids, session) {
      const filter = { operation: { $in: ids }, effect: { $exists: true } }
      await database.collection(STEPS).updateMany(filter, { $set: { 'effect.request': 'null' } }, { session })
    },
  }
}
