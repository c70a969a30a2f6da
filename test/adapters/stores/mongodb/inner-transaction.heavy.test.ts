/** Events that are added while a transaction of the application is open. */
import { Mongoose } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinMongoose, mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { MESSAGES } from '../../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { createOnce } from '../../../../src/index.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { mongoShop, ORDER } from '../../../support/scenes/mongodb-shop.ts'

const MESSAGE = { topic: 'placed', payload: null }
const FAILURE = new Error('undone')

describe.skipIf(sharedMongo === undefined)('I6: a rollback on the session of a work', () => {
  test('drops the event of its callback, and keeps a later one', async () => {
    const { db, once } = await mongoShop(sharedMongo)
    await once.transaction(ORDER, async ({ tx, outbox }) => {
      await tx.session
        .withTransaction(() => outbox.add(MESSAGE).then(() => Promise.reject(FAILURE)))
        .catch(() => outbox.add(MESSAGE))
    })
    expect(await db.collection(MESSAGES.name).countDocuments()).toBe(1)
  })

  test('does the same on a session of Mongoose', async () => {
    const { db, url } = await mongoShop(sharedMongo)
    const mongoose = new Mongoose()
    const once = createOnce({ store: mongodb(joinMongoose(mongoose), { answerTimeoutMs: 60_000 }), quiet: true })
    await mongoose.connect(url)
    onTestFinished(() => mongoose.disconnect())
    await once.transaction(ORDER, async ({ outbox }) => {
      await mongoose.connection
        .transaction(() => outbox.add(MESSAGE).then(() => Promise.reject(FAILURE)))
        .catch(() => outbox.add(MESSAGE))
    })
    expect(await db.collection(MESSAGES.name).countDocuments()).toBe(1)
  })

  test('fails the work if no callback shows the owner of the event', async () => {
    const { once } = await mongoShop(sharedMongo)
    const work = once.transaction(ORDER, async ({ tx, outbox }) => {
      tx.session.startTransaction()
      await outbox.add(MESSAGE)
      await tx.session.abortTransaction()
    })
    await expect(work).rejects.toThrow('may or may not belong')
  })
})
