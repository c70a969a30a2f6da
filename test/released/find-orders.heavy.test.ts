/** The search for orders that release 0.3.0 has stored, without the hashes of their calls. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { type CallFacts, createOnce } from '../../src/index.ts'
import { pay } from '../admin/search/orders.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { codeOf } from '../support/released-code.ts'
import { databaseForOlderReleases, upgradedMongo } from '../support/upgraded-database.ts'

const today = { createOnce, postgres, mongodb }
const released = await codeOf<typeof today>('21815d9', ['mongodb'])

const PLACES = {
  async PostgreSQL() {
    const database = await databaseForOlderReleases()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    return (code: typeof today) => code.postgres(pool)
  },
  async MongoDB() {
    const { db } = await upgradedMongo(sharedMongo)
    return (code: typeof today) => code.mongodb(db, { answerTimeoutMs: 60_000 })
  },
}

test.for(['PostgreSQL', 'MongoDB'] as const)(
  'on %s, a search names the calls that 0.3.0 stored as unsearched',
  async (name) => {
    const storeOf = await PLACES[name]()
    const open = (code: typeof today) => code.createOnce<unknown>({ store: storeOf(code), quiet: true, purge: false })
    const [once, old] = [open(today), open(released)]
    const named = { hits: [], unsearched: [expect.stringContaining('an earlier release stored')] }

    await pay(once, 'order-1', { id: 'ch_1' })
    // 0.3.0 knows no direction.
    const facts = { amount: 1250, currency: 'EUR', reference: 'order-2' } as CallFacts
    await old.run({ scope: 'acme', key: 'b', payload: null }, (op) =>
      op.effect('charge', { request: null, delivery: 'keyed', facts, call() {} }),
    )
    expect(await once.admin.find('order-2')).toMatchObject(named)
    const { hits } = await once.admin.find({ scope: 'acme' })
    expect(new Set(hits.map(({ calls }) => calls?.[0]?.reference))).toEqual(new Set(['order-1', 'order-2']))
  },
)
