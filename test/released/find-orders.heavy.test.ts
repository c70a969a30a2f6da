/** The search for orders beside release 0.3.0, which knows no hashes of calls. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, found } from '../../src/index.ts'
import { ANN, unknownOrder } from '../admin/orders.ts'
import { idsOf, pay } from '../admin/search/orders.ts'
import { migratedDatabase } from '../support/database.ts'
import { freshDatabase, sharedMongo } from '../support/mongodb.ts'
import { codeOf } from '../support/released-code.ts'

const today = { createOnce, postgres, mongodb }
const released = await codeOf<typeof today>('21815d9', ['mongodb'])

const PLACES = {
  async PostgreSQL() {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    const hashed = 'select from effectively_once.step where reference_hash > 0 or id_hash > 0'
    return {
      storeOf: (code: typeof today) => code.postgres(pool),
      hashed: async () => (await pool.query(hashed)).rowCount,
    }
  },
  async MongoDB() {
    const { db } = await freshDatabase(sharedMongo)
    const $or = [{ idHash: { $gt: 0 } }, { 'effect.referenceHash': { $gt: 0 } }]
    return {
      storeOf: (code: typeof today) => code.mongodb(db, { answerTimeoutMs: 60_000 }),
      hashed: () => db.collection('effectively_once.step').countDocuments({ $or }),
    }
  },
}

test.for(['PostgreSQL', 'MongoDB'] as const)(
  'on %s, what 0.3.0 erased is not found, and what it stored is named',
  async (name) => {
    const { storeOf, hashed } = await PLACES[name]()
    const open = (code: typeof today) => code.createOnce<unknown>({ store: storeOf(code), quiet: true, purge: false })
    const [once, old] = [open(today), open(released)]
    const named = { hits: [], unsearched: [expect.stringContaining('an earlier release stored')] }

    await pay(once, 'order-1', { id: 'ch_1' })
    await pay(old, 'order-2', undefined)
    expect(await once.admin.find('order-2')).toMatchObject(named)
    const { hits } = await once.admin.find({ scope: 'acme' })
    expect(new Set(hits.map(({ calls }) => calls?.[0]?.reference))).toEqual(new Set(['order-1', 'order-2']))

    expect(await hashed()).toBe(1)
    await old.admin.erase({ scope: 'acme' }, ANN)
    expect(await idsOf(once, 'ch_1')).toEqual([])
    expect(await once.admin.find('order-1')).toMatchObject({ hits: [], unsearched: [] })
    // MongoDB has no triggers.
    if (name === 'MongoDB') await once.admin.erase({ scope: 'acme' }, ANN)
    expect(await hashed()).toBe(0)

    await old.admin.resolve((await unknownOrder(once)).call, found({ id: 'ch_3' }), ANN)
    expect(await once.admin.find('ch_3')).toMatchObject(named)
  },
)
