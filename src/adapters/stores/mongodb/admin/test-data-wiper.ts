/**
 * The wiper on MongoDB.
 *
 * @module
 */

import type { Wiper } from '../../../../contracts/store/admin/test-data-wiper.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { NOW } from '../connection/expressions.ts'
import { CONTROLS } from '../control/documents.ts'
import { MARKS, VERSIONS } from '../inbox/documents.ts'
import { JOBS, STEPS, TENANTS, UNFINISHED } from '../job/documents.ts'
import { DOUBTS } from '../job/doubt.ts'
import { TURNS } from '../job/tenants.ts'
import { LANES } from '../outbox/documents.ts'
import { PROGRESS } from '../progress/documents.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { REPEATS } from './repeats.ts'
import { ROUTES, SECRETS } from './secret-and-route-documents.ts'

const STARTED = 'job.family.parentStartMs'

export function mongoWiper(database: MongoDatabase, collections: readonly CollectionDeclaration[]): Wiper {
  const kept = [LANES, ROUTES, SECRETS].map(({ name }) => name)
  const wiped = [...collections, REPEATS, DOUBTS].filter(({ name }) => !kept.includes(name))
  return {
    async ageJobs(ms) {
      const earlier = (field: string) => ({ $subtract: [`$job.${field}`, ms] })
      const $set = {
        'job.createdAt': earlier('createdAt'),
        'job.waitsUntil': { $ifNull: [earlier('waitsUntil'), '$$REMOVE'] },
        'job.dueAt': { $ifNull: ['$job.leaseUntil', earlier('dueAt')] },
      }
      const jobs = { state: { $in: UNFINISHED }, 'job.kind': { $ne: null } }
      const ofHolds = {
        hold: {
          $cond: ['$hold', { $mergeObjects: ['$hold', { until: { $subtract: ['$hold.until', ms] } }] }, '$$REMOVE'],
        },
        nextAt: { $ifNull: [{ $subtract: ['$nextAt', ms] }, '$$REMOVE'] },
      }
      const limited = { $or: [{ hold: { $exists: true } }, { $expr: { $gt: ['$nextAt', NOW] } }] }
      const instants = ['effect.firstAttemptAt', 'effect.lastAttemptAt', 'effect.unknownSince']
      const ofCalls = Object.fromEntries(instants.map((field) => [field, { $subtract: [`$${field}`, ms] }]))
      const calls = { state: { $in: ['intended', 'unknown'] }, effect: { $exists: true } }
      await database.run('passing time in a test', async () => {
        // Before the jobs, because a worker may take one as soon as it is due.
        await database.collection(STEPS).updateMany(calls, [{ $set: ofCalls }])
        await database.collection(CONTROLS).updateMany(limited, [{ $set: ofHolds }])
        await database.collection(TENANTS).updateMany(TURNS, { $inc: { turnAtMs: -ms } })
        const parents = await database
          .collection(JOBS)
          .find(jobs, { projection: { _id: 1 } })
          .toArray()
        const children = { 'job.family.parent': { $in: parents.map(({ _id }) => _id) } }
        await database.collection(JOBS).updateMany(jobs, [{ $set }])
        await database
          .collection(JOBS)
          .updateMany({ ...children, [STARTED]: { $exists: true } }, { $inc: { [STARTED]: -ms } })
      })
    },
    async ageKeys(ms) {
      const earlier = (...fields: string[]) =>
        Object.fromEntries(fields.map((field) => [field, { $ifNull: [{ $subtract: [`$${field}`, ms] }, '$$REMOVE'] }]))
      const ofRecords = [{ $set: earlier('finishedAt', 'expiresAt', 'responseExpiresAt', 'purgeAt') }]
      await database.run('aging keys in a test', async () => {
        await database.collection(JOBS).updateMany({ expiresAt: { $exists: true } }, ofRecords)
        await database.collection(MARKS).updateMany({}, [{ $set: earlier('handledAt', 'expiresAt') }])
        await database.collection(VERSIONS).updateMany({ entity: '' }, { $inc: { version: -ms } })
      })
    },
    async endLeases() {
      const ended = { $subtract: [NOW, 1] }
      const $set = { 'job.leaseUntil': ended, 'job.dueAt': { $cond: ['$job.dueAt', ended, null] } }
      const leased = { state: { $in: UNFINISHED }, $expr: { $gt: ['$job.leaseUntil', NOW] } }
      const end = () => database.collection(JOBS).updateMany(leased, [{ $set }])
      return (await database.run('ending leases in a test', end)).matchedCount
    },
    async wipe(keptStreams) {
      const wipe = ({ name }: CollectionDeclaration) =>
        database.collection({ name }).deleteMany(name === PROGRESS.name ? { _id: { $nin: keptStreams } } : {})
      await database.run('deleting the data of a test', () => Promise.all(wiped.map(wipe)))
    },
  }
}
