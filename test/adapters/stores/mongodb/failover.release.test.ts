/** Three nodes, and a primary that dies while only it has a write. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { OPERATIONS } from '../../../../src/adapters/stores/mongodb/operation/documents.ts'
import { failCommand } from '../../../support/mongodb.ts'
import { isolate } from '../../../support/scenes/mongodb-fail-over.ts'
import { mongoShop, ORDER, onceOn, placeOrder } from '../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../support/services/mongodb.ts'

const PATIENT = { timeout: 60_000 }

async function threeNodes(): Promise<MongoDeployment> {
  const deployment = await startMongo('three')
  onTestFinished(() => deployment.stop())
  return deployment
}

describe.skipIf(installedServer('mongodb') === undefined)('a fail-over of MongoDB', () => {
  test('a record that only the primary has is no verdict and no replay, and the retry runs the work', async () => {
    const deployment = await threeNodes()
    const { client, db, once, orders } = await mongoShop(deployment.url)
    const hasty = mongodb(db, { answerTimeoutMs: 10_000 })
    await hasty.operations.lookup(randomUUID())
    await once.check()
    const failOver = await isolate(deployment)
    // The application commits with w: 1, so the record and the order are on the primary alone.
    const session = client.startSession()
    session.startTransaction({ writeConcern: { w: 1 } })
    const answer = await once.in(session).claim(ORDER)
    if (answer.kind !== 'claimed') throw new Error('the key was not free')
    await db.collection('orders').insertOne({}, { session })
    await once.in(session).succeed(answer.claim, 'undone')
    await session.commitTransaction()
    expect(await db.collection(OPERATIONS.name).countDocuments()).toBe(1)

    const { attempt } = answer.claim
    const duplicate = await hasty.operations.openGuarded(
      { ...attempt, token: randomUUID() },
      { gated: true, idleTimeoutMs: 30_000 },
    )
    await expect(duplicate.ask()).rejects.toThrow(/No majority.*STORE_UNAVAILABLE/)
    expect(await hasty.operations.lookup(attempt.id)).toBeUndefined()
    expect(await hasty.operations.verifyCommit(attempt, 1_000)).toBe('unresolved')
    session.startTransaction({ writeConcern: { w: 1 } })
    expect(await once.in(session).claim(ORDER)).toMatchObject({ kind: 'busy' })
    await session.endSession()

    await failOver()
    expect(await vi.waitFor(orders, PATIENT)).toBe(0)
    expect(await hasty.operations.verifyCommit(attempt, 60_000)).toBe('notCommitted')
    // The check that gave up after a second may still be retrying, and holds the key for a moment.
    const waits = { whenInProgress: 'wait', waitMs: 60_000 } as const
    expect(await once.transaction(ORDER, placeOrder, waits)).toMatchObject({ replayed: false })
    expect(await orders()).toBe(1)
  })

  test('a commit that no majority confirms in time is COMMIT_UNRESOLVED, and the retry gets its outcome', async () => {
    const deployment = await startMongo('one')
    onTestFinished(() => deployment.stop())
    const { db, once, orders } = await mongoShop(deployment.url)
    const writeConcernError = { code: 64, errmsg: 'timed out', errInfo: { wtimeout: true } }
    const heal = await failCommand(db, 'alwaysOn', { failCommands: ['commitTransaction'], writeConcernError })
    await expect(onceOn(db, {}).transaction(ORDER, placeOrder)).rejects.toMatchObject({ code: 'COMMIT_UNRESOLVED' })
    await heal()
    expect(await once.transaction(ORDER, placeOrder)).toMatchObject({ replayed: true })
    expect(await orders()).toBe(1)
  })

  test("a work that outlasts the server's limit for transactions writes nothing, and leaves its key free", async () => {
    const deployment = await startMongo('one')
    onTestFinished(() => deployment.stop())
    const { db, once, orders } = await mongoShop(deployment.url)
    const primary = await deployment.primary()
    await primary.admin({ setParameter: 1, transactionLifetimeLimitSeconds: 2 })
    const open = async () => (await db.command({ serverStatus: 1 }))['transactions'].currentOpen
    const slow: typeof placeOrder = async (context) => {
      await placeOrder(context)
      await vi.waitFor(async () => expect(await open()).toBe(0), PATIENT)
      return await placeOrder(context)
    }
    await expect(once.transaction(ORDER, slow, { timeoutMs: 120_000 })).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
    })
    expect(await orders()).toBe(0)
    await primary.admin({ setParameter: 1, transactionLifetimeLimitSeconds: 60 })
    expect(await once.transaction(ORDER, placeOrder)).toMatchObject({ replayed: false })
  })

  test('I1: a commit that dies with its primary runs again, and its waiting duplicate gets the outcome that stays', async () => {
    const deployment = await threeNodes()
    const { db, once, orders } = await mongoShop(deployment.url)
    const other = onceOn(db)
    await Promise.all([once.check(), other.check()])
    const failOver = await isolate(deployment)
    const options = { whenInProgress: 'wait', waitMs: 60_000, attemptsMax: 10 } as const
    const first = once.transaction(ORDER, placeOrder, options)
    await vi.waitFor(async () => expect(await orders()).toBe(1), PATIENT)
    const lost = await db.collection('orders').findOne()
    const second = other.transaction(ORDER, placeOrder, options)
    const waiting = { currentOp: 1, 'command.commitTransaction': 1 }
    const primary = await deployment.primary()
    await vi.waitFor(async () => expect((await primary.admin(waiting))['inprog']).toHaveLength(2), PATIENT)
    await failOver()
    const values = (await Promise.all([first, second])).map(({ value }) => value)
    const kept = (await db.collection('orders').find().toArray()).map(({ _id }) => _id.toHexString())
    expect(values).toEqual([...kept, ...kept])
    expect(kept).not.toContain(lost?._id.toHexString())
  })
})
