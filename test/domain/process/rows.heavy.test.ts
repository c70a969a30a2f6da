import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { sampleNow } from '../../support/process-rows.ts'
import { UNTIL } from '../../support/scenes/list.ts'
import { countsEveryPart, forgetsOldRows, onceOn, routeOn } from './rows.ts'

async function poolOf(max: number): Promise<pg.Pool> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return pool
}

test('a row counts each part on a guarded pool, with encryption', async () => {
  const keys = { current: 'k1', keys: { k1: Buffer.alloc(32, 1) } }
  await countsEveryPart(postgres(guardedPool(await poolOf(10))), { encryption: keys })
})

test('a row counts each part on PGlite', async () => {
  const pool = migratedPglite()
  onTestFinished(() => pool.end())
  await postgres(pool).migrate()
  await countsEveryPart(postgres(pool))
}, 120_000)

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  test('a row counts each part, and old rows are removed', async () => {
    const { db } = await freshDatabase(sharedMongo)
    const rows = db.collection<{ _id: string }>('effectively_once.process')
    await forgetsOldRows(mongodb(db), async (ms) => {
      const all = await rows.find().toArray()
      const earlier = (at: string) => new Date(Date.parse(at) - ms).toISOString()
      await rows.deleteMany()
      await rows.insertMany(all.map((row) => ({ ...row, _id: row._id.replace(/^\S+/, earlier) })))
    })
    await rows.drop()
    await countsEveryPart(mongodb(db))
  })
})

test('a row shows a hanging route, job and consumer until they end', async () => {
  const once = onceOn(postgres(await poolOf(10)))
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  onTestFinished(() => end())
  const slow = { warnAfterMs: 100 }
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  const kind = once.define('pay', { handler: () => ended, ...slow })
  await kind.start({ scope: 's', key: randomUUID(), payload: null })
  await once.transaction({ scope: 's', key: randomUUID(), payload: null }, async ({ outbox }) => {
    await outbox.add({ topic: 'paid', payload: null })
  })
  await once.worker({ kinds: [kind] }).start()
  await once.relay({ broker }).start()
  await once.consumer({ name: 'billing', source: broker.source('orders'), handle: () => ended, ...slow }).start()
  const response = routeOn(once, () => ended, slow)(randomUUID())
  const hanging = async () => {
    await sampleNow(once)
    const parts = (await once.admin.processes())[0]?.parts ?? []
    return parts.flatMap(({ name, hanging, hangingMs = 0 }) => (hangingMs >= 100 ? `${name} ${hanging}` : [])).sort()
  }
  await expect.poll(hanging, UNTIL).toEqual(['POST /orders 1', 'billing 1', 'pay 1'])
  end()
  await response
  await expect.poll(hanging, UNTIL).toEqual([])
})

test('a process writes its row while a handler holds the only transaction slot', async () => {
  const once = onceOn(postgres(await poolOf(2)))
  await routeOn(once, () => sampleNow(once))(randomUUID())
  expect(await once.admin.processes()).toHaveLength(1)
})
