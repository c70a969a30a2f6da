/**
 * The wiper on MongoDB.
 *
 * @module
 */

import type { Wiper } from '../../../../contracts/store/admin/test-data-wiper.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { JOBS, UNFINISHED } from '../job/documents.ts'
import { LANES } from '../outbox/documents.ts'
import { PROGRESS } from '../progress/documents.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { REPEATS } from './repeats.ts'
import { ROUTES, SECRETS } from './secret-and-route-documents.ts'

export function mongoWiper(database: MongoDatabase, collections: readonly CollectionDeclaration[]): Wiper {
  const kept = [LANES, ROUTES, SECRETS].map(({ name }) => name)
  const wiped = [...collections, REPEATS].filter(({ name }) => !kept.includes(name))
  return {
    async ageJobs(ms) {
      const earlier = (field: string) => ({ $subtract: [`$job.${field}`, ms] })
      const $set = {
        'job.createdAt': earlier('createdAt'),
        'job.waitsUntil': { $ifNull: [earlier('waitsUntil'), '$$REMOVE'] },
        'job.dueAt': { $ifNull: ['$job.leaseUntil', earlier('dueAt')] },
      }
      const jobs = { state: { $in: UNFINISHED }, 'job.kind': { $ne: null } }
      await database.run('passing time in a test', () => database.collection(JOBS).updateMany(jobs, [{ $set }]))
    },
    async wipe(keptStreams) {
      const wipe = ({ name }: CollectionDeclaration) =>
        database.collection({ name }).deleteMany(name === PROGRESS.name ? { _id: { $nin: keptStreams } } : {})
      await database.run('deleting the data of a test', () => Promise.all(wiped.map(wipe)))
    },
  }
}
