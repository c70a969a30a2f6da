/** Lost answers and killed processes, on a server whose fail points no other file meets. */
import { spawn } from 'node:child_process'
import { once as eventOf } from 'node:events'
import { MongoClient } from 'mongodb'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type TcpProxy, tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { failCommand } from '../../../support/mongodb.ts'
import { outboxOn } from '../../../support/scenes/mongodb-outbox.ts'
import { mongoShop, ORDER, onceOn, placeOrder, type Shop, type ShopTx } from '../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../support/services/mongodb.ts'

describe.skipIf(installedServer('mongodb') === undefined)('faults of MongoDB', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    server = await startMongo('one')
  })
  afterAll(() => server.stop())

  function counted(): { runs: number; work: (context: { tx: ShopTx }) => Promise<string> } {
    const counter = {
      runs: 0,
      work(context: { tx: ShopTx }) {
        counter.runs += 1
        return placeOrder(context)
      },
    }
    return counter
  }

  async function behindProxy({ db }: Shop): Promise<{ proxy: TcpProxy; once: Shop['once'] }> {
    const proxy = await tcpProxy({ target: { port: (await server.primary()).port } })
    const client = new MongoClient(`mongodb://127.0.0.1:${proxy.port}/?directConnection=true`)
    onTestFinished(() => client.close().then(() => proxy.close()))
    const once = onceOn(client.db(db.databaseName))
    await once.check()
    return { proxy, once }
  }

  const TIMED_OUT = { writeConcernError: { code: 64, errmsg: 'timed out', errInfo: { wtimeout: true } } }

  test.each([
    ['is cut before the server gets it', { closeConnection: true }],
    ['has no majority in time', TIMED_OUT],
    ['meets a primary that steps down', { errorCode: 189 }],
  ])('a commit that %s three times is sent again, and the work runs once', async (_, fault) => {
    const { db, once, orders } = await mongoShop(server.url)
    await failCommand(db, { times: 3 }, { failCommands: ['commitTransaction'], ...fault })
    const counter = counted()
    expect(await once.transaction(ORDER, counter.work)).toMatchObject({ replayed: false })
    expect([counter.runs, await orders()]).toEqual([1, 1])
  })

  test.each([
    ['the gate', 'setOnInsert', 1],
    ['a write of the work', 'documents', 2],
    ['the record', 'outcomeVersion', 2],
    ['the commit', 'commitTransaction', 1],
  ])('if the answer to %s is lost, the call still writes once and frees its key', async (_, bytes, runs) => {
    const shop = await mongoShop(server.url)
    const { proxy, once } = await behindProxy(shop)
    const fault = proxy.swallow(bytes)
    void fault.met.then(() => fault.disarm())
    const counter = counted()
    expect(await once.transaction(ORDER, counter.work)).toMatchObject({ replayed: false })
    expect([fault.count > 0, counter.runs, await shop.orders()]).toEqual([true, runs, 1])
  })

  test('a work that catches the loss of a write does not commit without it', async () => {
    const { db, once, orders } = await mongoShop(server.url)
    await failCommand(db, { times: 1 }, { failCommands: ['insert'], closeConnection: true })
    await once.transaction(ORDER, ({ tx }) =>
      db.collection('orders').insertOne({}, { session: tx.session }).then(String, String),
    )
    expect(await orders()).toBe(1)
  })

  test("the server's time limit makes a call of the store unavailable, and stays the driver's error in a work", async () => {
    const { db, once } = await mongoShop(server.url)
    const expire = (collection: string) =>
      failCommand(db, 'alwaysOn', {
        failCommands: ['find', 'aggregate'],
        namespace: `${db.databaseName}.${collection}`,
        errorCode: 50,
      })
    const { messages, pendingIds } = outboxOn(db)
    onTestFinished(await expire(messages.collectionName))
    await expect(pendingIds()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', cause: { code: 50 } })

    await expire('orders')
    const reading = once.transaction(ORDER, ({ tx }) => tx.collection('orders').findOne().then(String))
    await expect(reading).rejects.toMatchObject({ name: 'MongoServerError', code: 50 })
  })

  test('the retry of a killed process gets its key, and writes once', async () => {
    const { url, once, orders } = await mongoShop(server.url)
    const program = `
      import { MongoClient } from 'mongodb'
      import { mongodb } from './src/adapters/stores/mongodb/index.ts'
      import { createOnce } from './src/index.ts'
      const once = createOnce({ store: mongodb(new MongoClient(process.argv[1]).db()) })
      await once.transaction(${JSON.stringify(ORDER)}, async ({ tx }) => {
        await tx.collection('orders').insertOne({})
        process.kill(process.pid, 'SIGKILL')
      })`
    const primary = await server.primary()
    await primary.admin({ setParameter: 1, transactionLifetimeLimitSeconds: 600 })
    const child = spawn(process.execPath, ['--input-type=module', '-e', program, url], {
      stdio: 'inherit',
    })
    expect(await eventOf(child, 'exit')).toEqual([null, 'SIGKILL'])
    const outcome = await once.transaction(ORDER, placeOrder, { whenInProgress: 'wait', waitMs: 60_000 })
    expect([outcome.replayed, await orders()]).toEqual([false, 1])
  })
})
