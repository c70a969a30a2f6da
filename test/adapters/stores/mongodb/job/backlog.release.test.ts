import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../../../src/adapters/stores/mongodb/job/documents.ts'
import { DAY_MS } from '../../../../../src/shared/time-units.ts'
import { again, jobOf, KIND, recordOf } from '../../../../contracts/store/job/setup.ts'
import { freshDatabase, sharedMongo } from '../../../../support/mongodb.ts'

const DELAYED = 100_000
const PER_INSERT = 5_000
const EXAMINED_MAX = 1_000

describe.skipIf(sharedMongo === undefined)('beside 100,000 delayed jobs on MongoDB', () => {
  test('no call of a worker or of `list` walks them, with one kind or hundreds, and while a job is locked', async () => {
    const { db, client } = await freshDatabase(sharedMongo)
    const store = mongodb(db, { answerTimeoutMs: 60_000 })
    const { jobs } = store
    await jobs.enqueue(jobOf(), DAY_MS)
    const operations = db.collection<{ _id: string }>(JOBS.name)
    const sample = await operations.findOne()
    for (let count = 0; count < DELAYED; count += PER_INSERT) {
      await operations.insertMany(Array.from({ length: PER_INSERT }, () => ({ ...sample, _id: randomUUID() })))
    }
    const locked = jobOf()
    await jobs.enqueue(locked, 0)
    const session = client.startSession()
    onTestFinished(() => session.endSession())

    await db.createCollection('system.profile', { capped: true, size: 2 ** 26 })
    await db.command({ profile: 2 })
    const work = async (kindCount: number) => {
      const others = Array.from({ length: kindCount - 1 }, (_, n) => ({ ...KIND, kind: `other.${n}` }))
      const job = jobOf()
      await jobs.enqueue(job, 0)
      const { claimed } = await jobs.claimDue([KIND, ...others], 10)
      const lease = claimed.find(({ id }) => id === job.id)?.lease
      if (lease === undefined) throw new Error('not claimed')
      await jobs.steps(job.id)
      await jobs.renew([{ lease, leaseMs: DAY_MS }])
      await jobs.complete(lease, recordOf(job, lease.token))
      await jobs.claimDue([KIND, ...others], 10)
    }
    session.startTransaction()
    await jobs.replaceIn(session as never, again(locked), null)
    for (const kindCount of [1, 2, 30, 300]) await work(kindCount)
    await session.endSession()
    for (const kindCount of [1, 2, 30, 300]) await work(kindCount)
    await jobs.overdue()
    await jobs.list({ states: ['processing'], limit: 100 })
    await jobs.list({ states: ['unknown', 'parked'], limit: 100 })
    await (await store.inspector?.())?.standstills('operations', { stillMs: 0, limit: 10 })
    await db.command({ profile: 0 })

    const profile = db.collection('system.profile')
    const $or = [{ keysExamined: { $gt: EXAMINED_MAX } }, { docsExamined: { $gt: EXAMINED_MAX } }]
    const projection = { _id: 0, keysExamined: 1, docsExamined: 1, planSummary: 1 }
    expect(await profile.countDocuments({ 'command.hint': 'due' })).toBeGreaterThan(16)
    expect(await profile.find({ $or }, { projection }).toArray()).toEqual([])
  })
})
