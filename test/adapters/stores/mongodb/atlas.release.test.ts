/** Atlas's defaults on a private server. The conformance suites use the strict client too. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { STEPS } from '../../../../src/adapters/stores/mongodb/job/documents.ts'
import { OPERATIONS } from '../../../../src/adapters/stores/mongodb/operation/documents.ts'
import { AUDIT } from '../../../../src/adapters/stores/mongodb/schema/audit-log-documents.ts'
import { failCommand, freshDatabase, openDatabase, STRICT } from '../../../support/mongodb.ts'
import { ORDER, onceOn } from '../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../support/services/mongodb.ts'

const SPARSE = [
  [OPERATIONS.name, 'purge', 'purgeAt'],
  [STEPS.name, 'providerKey', 'effect.providerKey'],
  [STEPS.name, 'formerKeys', 'effect.formerKeys'],
] as const

describe.skipIf(installedServer('mongodb') === undefined)("Atlas's defaults", () => {
  let server: MongoDeployment
  beforeAll(async () => {
    server = await startMongo()
  }, 300_000)
  afterAll(() => server.stop())

  async function open(...rest: [options?: typeof STRICT, name?: string]) {
    const { db, client } = await openDatabase(server.url, ...rest)
    onTestFinished(() => client.close())
    return db
  }

  test.each([
    ['a new database', []],
    ['the sparse indexes of 0.3.0', SPARSE],
  ])('with %s a strict client purges and finds calls without reading whole collections', async (_, former) => {
    const plain = await open()
    for (const [collection, name, field] of former)
      await plain.collection(collection).createIndex(field, { name, sparse: true })
    const store = mongodb(await open(STRICT, plain.databaseName))
    await store.migrate()
    expect((await store.migrate()).steps).toEqual([])
    await onceOn(plain).transaction(ORDER, () => 'tea')
    await plain.command({ profile: 2 })
    await store.operations.purge({ graceMs: 0, limit: 10, after: undefined })
    const finder = await store.finder?.()
    await finder?.callers('key', 1)
    await finder?.sampleScopes(1)
    await (await store.callFinder?.())?.recentCallers('["shop"', 1)
    await (await store.jobPages?.())?.page('finished', { atMicros: 4e15, id: '' }, 1)
    const plans = await plain.collection('system.profile').distinct('planSummary', { ns: /\.(operation|step)$/ })
    expect(plans.join()).not.toContain('COLLSCAN')
    for (const [, , field] of SPARSE) expect(plans.join()).toContain(field)
  })

  test('a strict client purges, erases, passes the checks of doctor, and names its user in the audit', async () => {
    const { db: plain } = await freshDatabase(server.url)
    await plain.command({ createUser: 'ann', pwd: 'secret', roles: ['readWrite'] })
    const db = await open({ ...STRICT, auth: { username: 'ann', password: 'secret' } }, plain.databaseName)
    const [once, store] = [onceOn(db), mongodb(db)]
    await once.transaction(ORDER, () => 'tea')
    await once.admin.purge()
    await once.admin.erase(
      { scope: 'shop', messages: { header: 'customer', value: 'c-42' } },
      { actor: 'bob', reason: 'ticket 7' },
    )
    // MongoDB has no report of lost commits, with any client.
    const checks = (await store.checks?.())?.filter(({ name }) => name !== 'report of lost commits')
    for (const check of checks ?? []) expect(await check.run(), check.name).toEqual([])
    await (await store.contents?.())?.audit({
      act: 'message.read',
      subjects: ['m-1'],
      detail: '{}',
      actor: undefined,
      reason: 'ticket 7',
    })
    expect(await db.collection(AUDIT.name).findOne({ subject: 'm-1' })).toMatchObject({ actor: 'ann' })
  })

  test("Atlas's refusal names the role to grant", async () => {
    const db = await open()
    onTestFinished(await failCommand(db, 'alwaysOn', { failCommands: ['create'], errorCode: 8000 }))
    await expect(mongodb(db).migrate()).rejects.toThrow(/8000.*readWrite.*Atlas/)
  })

  test('a server that greets as MongoDB 5.0 is refused by name, before any change', async () => {
    const db = await open()
    const command = db.command.bind(db)
    db.command = async (...given) => ({ ...(await command(...given)), maxWireVersion: 13 })
    const once = onceOn(db)
    for (const call of [() => once.migrate(), () => once.check(), () => once.transaction(ORDER, () => 1)]) {
      await expect(call()).rejects.toThrow('needs MongoDB 6.0 or newer')
    }
    expect(await db.listCollections({ name: OPERATIONS.name }).toArray()).toEqual([])
  })
})
