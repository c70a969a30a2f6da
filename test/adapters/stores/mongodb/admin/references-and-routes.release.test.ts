import { describe, expect, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { freshDatabase, sharedMongo } from '../../../../support/mongodb.ts'

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  test('processes that start at once agree on the secret and on the name of a route', async () => {
    const { db } = await freshDatabase(sharedMongo)
    const started = await Promise.all(
      ['$a', '$b', '$c', '$d'].map(async (name) => {
        const { references, routes } = mongodb(db)
        await routes?.add('$identity', name)
        return { secret: await references?.secret(), names: await routes?.names('$identity') }
      }),
    )
    expect(started[0]).toEqual({
      secret: expect.objectContaining({ length: 32 }),
      names: [expect.stringMatching(/^\$[a-d]$/)],
    })
    expect(started).toEqual(started.map(() => started[0]))
    expect(await mongodb(db).routes?.names('another')).toEqual([])
  })
})
