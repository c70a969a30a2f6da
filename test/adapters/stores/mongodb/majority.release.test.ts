/** One node whose majority stands still, so that each new write is one that a fail-over could undo. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { rowOf } from '../../../../tools/conformance/store/outbox-setup.ts'
import { effectOf, jobOf, KIND } from '../../../contracts/store/job/setup.ts'
import { eventually } from '../../../support/eventually.ts'
import { failCommand } from '../../../support/mongodb.ts'
import { outboxOn } from '../../../support/scenes/mongodb-outbox.ts'
import { mongoShop, ORDER } from '../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../support/services/mongodb.ts'

const LONG_MS = 300_000
const UNKNOWN_ERROR = 8
const HASTY = { writeConcern: { w: 1 } }

describe.skipIf(installedServer('mongodb') === undefined)('without a majority of MongoDB', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    server = await startMongo('one')
  })
  afterAll(() => server.stop())

  /** The client's own write concern is the weakest, and must not count. */
  async function shop() {
    const made = await mongoShop(server.url, { w: 1 })
    const store = mongodb(made.db, { answerTimeoutMs: LONG_MS })
    await store.check()
    const admin = made.client.db('admin')
    const freeze = (mode: string) => admin.command({ configureFailPoint: 'disableSnapshotting', mode })
    // The majority moves on with the next write.
    const thaw = () => freeze('off').then(() => made.db.collection('stock').insertOne({}))
    onTestFinished(async () => void (await thaw()))
    return {
      ...made,
      store,
      freeze: () => freeze('alwaysOn'),
      /** Fails if the call answers before the majority has moved on. */
      afterMajority: async <T>(call: Promise<T>): Promise<T> => {
        let hasAnswered = false
        const answer = call.finally(() => {
          hasAnswered = true
        })
        const isWaiting = async () => (await admin.command({ serverStatus: 1 }))['metrics'].repl.waiters.replication > 0
        await eventually('the call waits or has answered', async () => (await isWaiting()) || hasAnswered)
        expect(hasAnswered).toBe(false)
        await thaw()
        return await answer
      },
    }
  }

  test('I1: a record is neither replayed nor the verdict for a duplicate', async () => {
    const { client, db, once, store, freeze, afterMajority } = await shop()
    await once.check()
    await freeze()
    const { attempt } = await client.withSession((session) =>
      session.withTransaction(async () => {
        const answer = await once.in(session).claim(ORDER)
        if (answer.kind !== 'claimed') throw new Error('the key was not free')
        await once.in(session).succeed(answer.claim, 'placed')
        return answer.claim
      }, HASTY),
    )
    expect(await store.operations.lookup(attempt.id)).toBeUndefined()
    const options = { gated: true, idleTimeoutMs: LONG_MS }
    const ask = async () => (await store.operations.openGuarded({ ...attempt, token: randomUUID() }, options)).ask()
    expect(await afterMajority(ask())).toBe('recorded')
    // A rollback waits for the majority too, but does not report a failure.
    onTestFinished(await failCommand(db, 'alwaysOn', { failCommands: ['commitTransaction'], errorCode: UNKNOWN_ERROR }))
    await expect(ask()).rejects.toThrow(/No majority/)
  })

  test('I6: the relay does not read a message', async () => {
    const { client, db, freeze } = await shop()
    const { addIn, pendingIds } = outboxOn(db)
    await pendingIds()
    await freeze()
    await client.withSession((session) => session.withTransaction(() => addIn(session, [rowOf('a')]), HASTY))
    expect(await pendingIds()).toEqual([])
  })

  test('I5: a worker does not get a job', async () => {
    const { store, freeze, afterMajority } = await shop()
    await store.jobs.enqueue(jobOf(), 0)
    await freeze()
    expect((await afterMajority(store.jobs.claimDue([KIND], 1))).claimed).toHaveLength(1)
  })

  test('I10: the intent of a call does not count as stored', async () => {
    const { store, freeze, afterMajority } = await shop()
    const job = jobOf()
    await store.jobs.claim(job, LONG_MS)
    await freeze()
    const storing = store.jobs.writeStep({ id: job.id, token: job.token, fence: 1n }, effectOf('charge'))
    expect(await afterMajority(storing)).toBe('stored')
  })

  test('a write whose time ends while it waits for the majority is confirmed later', async () => {
    const { client, store, freeze, afterMajority } = await shop()
    const job = jobOf()
    await store.jobs.enqueue(job, 0)
    await freeze()
    const timeOuts = async () =>
      (await client.db('admin').command({ serverStatus: 1 }))['metrics'].operation.killedDueToMaxTimeMSExpired
    const before = await timeOuts()
    const takeOver = { id: job.id, former: job.token, token: randomUUID(), leaseMs: LONG_MS, claimsMax: 3 }
    const taking = store.jobs.takeOver(takeOver)
    await eventually('the first try has ended', async () => (await timeOuts()) > before)
    expect(await afterMajority(taking)).toMatchObject({ kind: 'claimed' })
  })
})
