import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  HEARTBEATS,
  raiseLimit,
  readSilent,
} from '../../../../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { Sessions } from '../../../../../src/adapters/stores/mongodb/connection/heartbeat/session-pool.ts'
import type { DriverDb } from '../../../../../src/adapters/stores/mongodb/driver-types.ts'
import { rejected } from '../../../../../src/index.ts'
import { eventually } from '../../../../support/eventually.ts'
import { failCommand, openDatabase } from '../../../../support/mongodb.ts'
import { heartbeatsIn, NO_SWEEP, watcherAt } from '../../../../support/scenes/mongodb-heartbeat.ts'
import { mongoShop, ORDER, placeOrder } from '../../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../../support/services/mongodb.ts'

describe.skipIf(installedServer('mongodb') === undefined)('the sessions of the MongoDB store', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    server = await startMongo('one', NO_SWEEP)
  })
  afterAll(() => server.stop())

  test('are listed before their first call, also in a burst, and the application never has one', async () => {
    const shop = await mongoShop(server.url, { monitorCommands: true })
    const [listed, others, unlisted] = [new Set<string>(), new Set<string>(), new Set<string>()]
    shop.client.on('commandStarted', ({ command: { update, updates, lsid, autocommit } }) => {
      if (update === HEARTBEATS)
        for (const { id } of updates[0].u[0].$set.sessions?.$literal ?? []) listed.add(id.toString('hex'))
      const id = lsid?.id.toString('hex')
      if (autocommit === undefined) others.add(id)
      else if (!listed.has(id)) unlisted.add(id)
    })
    const burst = (act: (index: number) => unknown) => Promise.all(Array.from({ length: 40 }, (_, index) => act(index)))
    await burst(shop.orders)
    await burst((index) => shop.once.transaction({ ...ORDER, key: `order-${index}` }, placeOrder))
    await burst(shop.orders)
    expect([...unlisted, ...[...others].filter((id) => listed.has(id))]).toEqual([])
  })

  test('shrink after a burst, and to none without use', async () => {
    const { client } = (await mongoShop(server.url)).db as unknown as DriverDb
    const sessions = new Sessions(client, client.startSession())
    const idsAfter = async (length: number) => {
      const open = Array.from({ length }, () => {
        sessions.refill()
        return sessions.start()
      })
      await Promise.all(open.map((session) => session.endSession()))
      sessions.shrink()
      return sessions.ids().length
    }
    expect(await idsAfter(200)).toBeGreaterThan(200)
    expect([await idsAfter(1), await idsAfter(0)]).toEqual([18, 0])
  })

  test('of a heartbeat that lists none are not sent to killSessions', async () => {
    const shop = await mongoShop(server.url)
    await shop.once.transaction(ORDER, placeOrder)
    const session = shop.client.startSession()
    session.startTransaction()
    await shop.db.collection('orders').insertOne({}, { session })
    const heartbeats = shop.db.collection<{ _id: string; sessions: unknown[] }>(HEARTBEATS)
    await heartbeats.insertOne({ ...(await heartbeatsIn(shop))[0], _id: 'empty', sessions: [] })
    await eventually('it is removed', async () => (await heartbeats.findOne({ _id: 'empty' })) === null)
    await session.commitTransaction()
    expect(await shop.orders()).toBe(2)
  })

  test('have a raised limit that only time lowers', async () => {
    const { db } = await mongoShop(server.url)
    const driver = db as unknown as DriverDb
    for (const limitMs of [60_000, 10_000]) await raiseLimit(driver, limitMs, {})
    await db.collection(HEARTBEATS).updateMany({}, [{ $set: { until: { $subtract: ['$until', 20 * 60_000] } } }])
    expect((await readSilent(driver)).raisedMs).toBeCloseTo(40_000, -4)
  })

  test('make a work run again if it has turned a killed call into a refusal', async () => {
    const { db, once, orders } = await mongoShop(server.url)
    await failCommand(db, { times: 1 }, { failCommands: ['insert'], errorCode: 11601 })
    await once.transaction(ORDER, (context) => placeOrder(context).catch(() => rejected('sold out')))
    expect(await orders()).toBe(1)
  })

  test('work without a heartbeat, with a warning', async () => {
    const { db, url, client } = await openDatabase(server.url)
    onTestFinished(() => client.close())
    const { once, warnings } = await watcherAt(url)
    await expect(once.transaction(ORDER, placeOrder)).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
    expect(await db.listCollections().toArray()).toEqual([])
    await once.migrate()
    await db.createCollection(HEARTBEATS, { validator: { format: 'none' } })
    expect(await once.transaction(ORDER, placeOrder)).toMatchObject({ replayed: false })
    expect(warnings).toContainEqual(expect.stringMatching(/^heartbeat-failed/))
  })
})
