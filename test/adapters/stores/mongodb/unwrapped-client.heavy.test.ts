/** The store's client without `tx`: in a work it reads, and refuses to write. */
import { expect, test } from 'vitest'
import { outside } from '../../../../src/adapters/stores/mongodb/index.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { mongoShop, ORDER } from '../../../support/scenes/mongodb-shop.ts'

test.skipIf(sharedMongo === undefined)(
  'a write without tx is refused and fails its work, unless it is in outside()',
  async () => {
    const { db, once } = await mongoShop(sharedMongo)
    const notes = db.collection('notes')
    const work = once.transaction(ORDER, async () => {
      await expect(notes.insertOne({ name: 'beside' })).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
      await outside(() => notes.insertOne({ name: 'outside' }))
      expect(await notes.countDocuments()).toBe(1)
    })
    await expect(work).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    await notes.insertOne({ name: 'after' })
    expect(await notes.distinct('name')).toEqual(['after', 'outside'])
  },
)
