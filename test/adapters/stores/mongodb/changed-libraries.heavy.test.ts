/** The checks at the start, on the real Mongoose and driver, changed as a later release might be. */
import { MongoClient } from 'mongodb'
import { Collection, Mongoose } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinMongoose, type MongoStore, mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { reusedDatabase, sharedMongo } from '../../../support/mongodb.ts'

function watched<Tx>(store: MongoStore<Tx>) {
  const warnings: string[] = []
  const once = createOnce({
    store,
    onEvent: (event) => {
      if (event.event === 'warning') warnings.push(`${event.code}: ${event.message}`)
    },
  })
  return { once, warnings }
}

const mongooseWith = (members: object): Mongoose =>
  Object.create(new Mongoose(), Object.getOwnPropertyDescriptors(members))
const collectionWith = (methods: object) => ({
  Collection: { prototype: { ...(Collection.prototype as object), ...methods } },
})

// This test comes first, because a warning waits only while the process has no instance.
test('a finding from before createOnce reaches the first instance that is not quiet', () => {
  const store = mongodb(joinMongoose(mongooseWith({ version: '10.0.0' })))
  createOnce({ store, quiet: true })
  expect(watched(store).warnings).toEqual([expect.stringMatching(/^library-changed: Mongoose 10.0.0 .*untested/)])
  expect(watched(store).warnings).toEqual([])
})

test.for([
  ['upsertOne is new', collectionWith({ upsertOne() {} })],
  ['updateOne is missing', collectionWith({ updateOne: undefined })],
  ['startSession is missing', { Connection: { prototype: {} } }],
] as const)('joinMongoose warns once if %s', ([change, members]) => {
  const mongoose = mongooseWith(members)
  const { warnings } = watched(mongodb(mongoose.connection))
  joinMongoose(mongoose)
  joinMongoose(mongoose)
  expect(warnings).toEqual([expect.stringContaining(`(${change})`)])
})

test('joinMongoose refuses a release whose collections have none of the known methods', () => {
  expect(() => joinMongoose(mongooseWith({ Collection: { prototype: {} } }))).toThrow('cannot reach the collections')
})

describe.skipIf(sharedMongo === undefined)('on a server', () => {
  async function newClient() {
    // The driver refuses a session for unacknowledged writes, so the check must not inherit this setting.
    const client = new MongoClient((await reusedDatabase(sharedMongo)).url, { w: 0 })
    onTestFinished(() => client.close())
    return await client.connect()
  }

  test('the installed Mongoose and driver get no warning', async () => {
    const { once, warnings } = watched(mongodb((await newClient()).db()))
    joinMongoose(new Mongoose())
    await once.check()
    expect(warnings).toEqual([])
  })

  test('a driver whose sessions lack unpin gets one warning', async () => {
    const client = await newClient()
    const start = client.startSession.bind(client)
    client.startSession = (options) => Object.assign(start(options), { unpin: undefined })
    const { once, warnings } = watched(mongodb(client.db()))
    await once.check()
    await once.check()
    expect(warnings).toEqual([expect.stringMatching(/^library-changed: .*\(unpin\)/)])
  })

  test('a driver that has the members of a session, but no longer reads them, gets a warning', async () => {
    const db = (await newClient()).db()
    const command = db.command.bind(db)
    db.command = (document) => command(document)
    const { once, warnings } = watched(mongodb(db))
    await once.check()
    expect(warnings).toEqual([expect.stringContaining('(isPinned, serverSession)')])
  })
})
