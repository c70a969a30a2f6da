/** The findings of `doctor` on MongoDB. One of them changes the replica set, so the file has its own. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freshDatabase } from '../../support/mongodb.ts'
import { installedServer } from '../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../support/services/mongodb.ts'
import { doctor, found } from './doctor.ts'

describe.skipIf(installedServer('mongodb') === undefined)('doctor on MongoDB', () => {
  let mongo: MongoDeployment
  beforeAll(async () => {
    mongo = await startMongo()
  }, 240_000)
  afterAll(() => mongo?.stop())

  test('passes a healthy database, and finds missing rights, a dropped index and commits without the journal', async () => {
    const { url, db, client } = await freshDatabase(mongo.url)
    const { out } = await doctor(url)
    expect(out).toContain(
      'Passed: connection, schema, durability, rights, heartbeats, purge, clocks.\nNot checked: transactions.',
    )

    // The server lets everyone in, but it shows the rights of a user who has logged in.
    for (const role of ['read', 'readWrite']) await db.command({ createUser: role, pwd: 'secret', roles: [role] })
    expect(await found(url.replace('//', '//read:secret@'))).toEqual(['error rights'])
    expect(await found(url.replace('//', '//readWrite:secret@'))).toEqual([])

    await db.collection('effectively_once.operation').dropIndexes()
    const admin = client.db('admin')
    const { config } = await admin.command({ replSetGetConfig: 1 })
    await admin.command({
      replSetReconfig: { ...config, version: config.version + 1, writeConcernMajorityJournalDefault: false },
    })
    expect(await found(url)).toEqual(['error schema', 'error journal'])
  }, 120_000)
})
