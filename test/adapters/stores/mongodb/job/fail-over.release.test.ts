/** Jobs and effects on three nodes, whose primary dies while only it has a write. */

import { randomUUID } from 'node:crypto'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS, STEPS } from '../../../../../src/adapters/stores/mongodb/job/documents.ts'
import { DAY_MS } from '../../../../../src/shared/time-units.ts'
import { jobOf, KIND, recordOf } from '../../../../contracts/store/job/setup.ts'
import { eventually } from '../../../../support/eventually.ts'
import { openDatabase, type TestDatabase } from '../../../../support/mongodb.ts'
import { isolate, retried } from '../../../../support/scenes/mongodb-fail-over.ts'
import { onceOn } from '../../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../../support/services/installed.ts'
import { type MongoDeployment, type MongoNode, startMongo } from '../../../../support/services/mongodb.ts'

const LONG_MS = 300_000

describe.skipIf(installedServer('mongodb') === undefined)('jobs during a fail-over of MongoDB', () => {
  let deployment: MongoDeployment
  let database: TestDatabase
  let primary: MongoNode
  beforeAll(async () => {
    deployment = await startMongo('three')
    database = await openDatabase(deployment.url)
    await mongodb(database.db).migrate()
    await database.db.createCollection('bookings')
    primary = await deployment.primary()
  }, LONG_MS)
  afterEach(async () => {
    await primary.kill()
    await primary.restart()
    primary = await deployment.primary()
    await database.db.collection('restarts').insertOne({}, { writeConcern: { w: 3 } })
    for (const { name } of [JOBS, STEPS]) await database.db.collection(name).deleteMany({})
  }, LONG_MS)
  afterAll(async () => {
    await database.client.close()
    await deployment.stop()
  })

  /** The default read concern shows the writes that only the primary has. */
  const primaryHas = (name: string, filter: object) =>
    eventually('the primary has the write', async () => (await database.db.collection(name).findOne(filter)) !== null)

  test.for([
    ['intent', STEPS, { state: 'intended' }, 0],
    ['answer', STEPS, { state: 'done' }, 1],
    ['step', JOBS, { 'job.committing.0': { $exists: true } }, 1],
    ['outcome', JOBS, { state: 'succeeded' }, 1],
  ] as const)('I10, I11: an operation whose %s dies with the primary charges and books once', async (fault) => {
    const [lost, { name }, written, chargesBefore] = fault
    const { db } = database
    const once = onceOn(db)
    onTestFinished(() => once.stop())
    const key = randomUUID()
    let charges = 0
    let isolating: ReturnType<typeof isolate> | undefined
    const before = async (write: typeof lost) => {
      if (write === lost) await (isolating ??= isolate(deployment))
    }
    const run = () =>
      once.run(
        { scope: 'shop', key, payload: null },
        async (op) => {
          await before('intent')
          const call = () => before('answer').then(() => (charges += 1))
          const charge = await op.effect('charge', { request: {}, call, delivery: 'at-most-once', timeoutMs: LONG_MS })
          await op.transaction('book', async ({ tx }) => {
            await tx.collection('bookings').insertOne({ key })
            await before('step')
          })
          await before('outcome')
          return charge
        },
        { leaseMs: LONG_MS },
      )
    let hasEnded = false
    const running = retried(run).finally(() => {
      hasEnded = true
    })
    await Promise.race([running, primaryHas(name, written)])
    expect([hasEnded, charges]).toEqual([false, chargesBefore])
    await (await isolating)?.()

    expect((await running).value).toBe(1)
    expect(await run()).toMatchObject({ replayed: true, value: 1 })
    expect([charges, await db.collection('bookings').countDocuments({ key })]).toEqual([1, 1])
  })

  test('I5: a start, a claim, a renewal and an outcome that only the primary has are not reported as done', async () => {
    const { db } = database
    const { jobs } = mongodb(db, { answerTimeoutMs: LONG_MS })
    const hasty = mongodb(db, { answerTimeoutMs: 10_000 }).jobs
    const [started, due, renewed, finished] = [jobOf(), jobOf(), jobOf(), jobOf()]
    const leaseOf = ({ id, token }: typeof due) => ({ id, token, fence: 1n })
    await jobs.enqueue(due, 0)
    for (const job of [renewed, finished]) await jobs.claim(job, LONG_MS)
    await hasty.find(due.id)
    const failOver = await isolate(deployment)

    const unavailable = (error: unknown): undefined => {
      expect(error).toMatchObject({ code: 'STORE_UNAVAILABLE' })
    }
    const [start, poll, renewal, end] = await Promise.all([
      hasty.enqueue(started, DAY_MS),
      hasty.claimDue([KIND], 1).catch(unavailable),
      hasty.renew([{ lease: leaseOf(renewed), leaseMs: DAY_MS }]).catch(unavailable),
      hasty.complete(leaseOf(finished), recordOf(finished, finished.token)),
    ])
    expect([start, poll?.claimed ?? [], end]).toEqual(['unresolved', [], 'unresolved'])
    expect(renewal ?? ['locked']).toEqual(['locked'])
    await primaryHas(JOBS.name, { _id: due.id, 'job.fence': 1 })
    await primaryHas(JOBS.name, { _id: finished.id, state: 'succeeded' })
    // Ends the calls that still wait, which the driver would repeat on the new primary.
    await database.client.close()
    await failOver()
    await database.client.connect()

    expect(await jobs.enqueue(started, DAY_MS)).toBe('stored')
    expect((await jobs.claimDue([KIND], 4)).claimed).toMatchObject([{ id: due.id, fence: 1n }])
    expect((await jobs.find(renewed.id))?.leaseLeftMs).toBeLessThanOrEqual(LONG_MS)
    expect(await jobs.complete(leaseOf(finished), recordOf(finished, finished.token))).toBe('stored')
  })
})
