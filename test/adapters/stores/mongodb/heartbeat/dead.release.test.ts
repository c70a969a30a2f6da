import type { ObjectId } from 'mongodb'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../../../support/eventually.ts'
import { failCommand, openDatabase } from '../../../../support/mongodb.ts'
import {
  dieWithTea,
  heartbeatsIn,
  holderAt,
  NO_SWEEP,
  STRICT,
  viewTea,
  watcherAt,
} from '../../../../support/scenes/mongodb-heartbeat.ts'
import { mongoShop } from '../../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../../support/services/mongodb.ts'
import { doctor } from '../../../../tools/cli/doctor.ts'

/** Waiting writers take turns with the tickets, so only a long queue delays a beat for seconds. */
const WRITERS = 150

describe.skipIf(installedServer('mongodb') === undefined)('a dead process on MongoDB', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    const tickets = { storageEngineConcurrentWriteTransactions: 5 }
    server = await startMongo('one', { ...NO_SWEEP, ...tickets })
  })
  afterAll(() => server.stop())

  /** The process of a test has no store on this database, apart from its watchers. */
  async function unwatched() {
    const { db, url, client } = await openDatabase(server.url, { maxPoolSize: WRITERS })
    const first = await watcherAt(url)
    await first.once.migrate()
    await first.db.client.close()
    onTestFinished(() => client.close())
    await db.collection('stock').insertOne({ sku: 'tea', sold: 0 })
    return { db, url }
  }

  test('is ended after a restart without a guarded call, by a strict client whose pool is full', async () => {
    const { db, url } = await unwatched()
    await db.command({ createUser: 'shop', pwd: 'secret', roles: ['readWrite'] })
    await dieWithTea(url.replace('//', '//shop:secret@'))
    const watcher = await watcherAt(url, { ...STRICT, maxPoolSize: 1, auth: { username: 'shop', password: 'secret' } })
    expect(await viewTea(watcher)).toBe(0)
    await eventually('the heartbeat is removed', async () => (await heartbeatsIn({ db })).length === 0)
    expect(watcher.warnings).toEqual([])
  })

  test('is ended while waiting writes hold all tickets, and three living processes commit', async () => {
    const shop = await unwatched()
    const stock = shop.db.collection('stock')
    const [_id] = (await stock.distinct('_id')) as [ObjectId]
    const start = () => holderAt(shop.url, 8_000)
    const [dead, ...living] = await Promise.all([start(), start(), start(), start()])
    await Promise.all(living.map((holder, index) => holder.ask('hold', `jam-${index}`)))
    await dead.ask('hold', 'tea')
    await dead.kill()
    await Promise.all(Array.from({ length: WRITERS }, () => stock.updateOne({ _id }, { $inc: { views: 1 } })))
    expect(await Promise.all(living.map((holder) => holder.ask('release')))).toEqual(['stored', 'stored', 'stored'])
  })

  test('is named by a warning and by doctor if the server refuses killSessions', async () => {
    const { db, url } = await unwatched()
    onTestFinished(await failCommand(db, 'alwaysOn', { failCommands: ['killSessions'], errorCode: 8000 }))
    const pid = await dieWithTea(url)
    const { warnings } = await watcherAt(url)
    await eventually('the warning', () => warnings.length > 0)
    const open = [{ $currentOp: {} }, { $match: { type: 'idleSession', appName: db.databaseName } }]
    const session = (await db.client.db('admin').aggregate(open).next())?.['lsid'].id
    const named = new RegExp(`Process ${pid} .*${session}`, 's')
    expect(warnings).toEqual([expect.stringMatching(named)])
    expect((await doctor(url)).out).toMatch(named)
  })

  test('of another user is named, and stays listed for a process of that user', async () => {
    const { db, url } = await unwatched()
    await db.command({ createUser: 'other', pwd: 'secret', roles: ['readWrite'] })
    await dieWithTea(url.replace('//', '//other:secret@'))
    const { warnings } = await watcherAt(url)
    await eventually('the warning', () => warnings.length > 0)
    expect(warnings).toEqual([expect.stringMatching(/^dead-transaction: .*another database user/)])
    expect(await heartbeatsIn({ db })).toHaveLength(1)
  })

  test('is ended by a process that then exits by itself, and leaves no heartbeat', async () => {
    const shop = await unwatched()
    const survivor = await holderAt(shop.url, 3_000, STRICT)
    await dieWithTea(shop.url)
    await viewTea(shop)
    expect(await survivor.ask('block', 0)).toBe('stored')
    await survivor.ask('close')
    expect(await survivor.exited).toEqual([0, null])
    expect(await heartbeatsIn(shop)).toEqual([])
  })

  test.for(['sharded', 'three'] as const)('is ended after the primary has restarted: %s', async (shape) => {
    const deployment = await startMongo(shape, NO_SWEEP)
    onTestFinished(() => deployment.stop())
    const shop = await mongoShop(deployment.url)
    const primary = await deployment.primary()
    await primary.kill()
    await primary.restart()
    await eventually('writes work again', () =>
      viewTea(shop).then(
        () => true,
        () => false,
      ),
    )
    await dieWithTea(shop.url)
    expect(await viewTea(shop)).toBe(0)
  })
})
