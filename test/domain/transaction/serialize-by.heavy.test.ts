/** `serializeBy` behind a pooler, on further drivers, and on MongoDB. */

import { randomUUID } from 'node:crypto'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { freshDatabase, openDatabase, sharedMongo } from '../../support/mongodb.ts'
import { DRIVERS } from '../../support/postgres-js.ts'
import { openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { canStartPgBouncer, type PgBouncer, startPgBouncer } from '../../support/services/pgbouncer.ts'
import { betOnPostgres, operation, serializeByClaims, sorted, walletsOnPostgres } from './serialize-by.cases.ts'

class PlainClient extends pg.Client {
  static readonly Query = undefined
}

describe('under SERIALIZABLE', () => serializeByClaims(() => walletsOnPostgres({ isolation: 'serializable' })))

describe('on a driver that takes no batches', () =>
  serializeByClaims(() => walletsOnPostgres({ isolation: 'repeatable read', pool: { Client: PlainClient } })))

describe.skipIf(!canStartPgBouncer).for(['read committed', 'repeatable read'])('behind PgBouncer, %s', (isolation) => {
  serializeByClaims(async () => {
    let bouncer: PgBouncer | undefined
    const through = async (url: string) => (bouncer = await startPgBouncer(url, { poolSize: 6 })).through(url)
    const wallets = await walletsOnPostgres({ isolation, through })
    return { ...wallets, close: () => wallets.close().finally(() => bouncer?.stop()) }
  })
})

test.skipIf(!canStartPgBouncer)('an error while the session has the locks leaves none in the pooler', async () => {
  const db = await openOrdersDatabase()
  const bouncer = await startPgBouncer(db.url)
  onTestFinished(() => bouncer.stop().then(() => db.close()))
  // The second call comes from the statement that moves the locks back to a transaction.
  await db.admin.query(`
    create sequence calls;
    alter function effectively_once.open(text) rename to real_open;
    create function effectively_once.open(ms text) returns text language sql
      as $$select 1 / (nextval('calls') - 2); select effectively_once.real_open(ms)$$`)
  const options = { serializeBy: 'cart', isolation: 'repeatable read' } as const
  const pooled = db.once({ connectionString: bouncer.through(db.url), idleTimeoutMillis: 1 })
  await expect(pooled.transaction(operation(), () => 'ran', options)).rejects.toThrow()
  expect((await db.once().transaction(operation(), () => 'ran', options)).value).toBe('ran')
})

describe.for(['3', '4'] as const)('on postgres.js %s', (version) => {
  serializeByClaims(async () => {
    const db = await openOrdersDatabase()
    const connection = { default_transaction_isolation: 'repeatable read' } as const
    const [one, two] = [DRIVERS[version](db.url, { connection }), DRIVERS[version](db.url, { connection })]
    return {
      here: createOnce({ store: postgresJs(one), quiet: true }),
      there: createOnce({ store: postgresJs(two), quiet: true }),
      async bet(tx, player) {
        const { length } = await tx`select id from orders where ref = ${player}`
        await tx`insert into orders (ref) values (${player})`
        return length
      },
      close: () => Promise.all([one.end({ timeout: 0 }), two.end({ timeout: 0 })]).then(() => db.close()),
    }
  })
})

test('on PGlite, the works of a name run one after the other under REPEATABLE READ', async () => {
  const pool = migratedPglite()
  onTestFinished(() => pool.end())
  await pool.query('create table bets (player text)')
  const once = createOnce({ store: postgres(pool) })
  const options = { serializeBy: 'ann', isolation: 'repeatable read' } as const
  const bet = async () => (await once.transaction(operation(), ({ tx }) => betOnPostgres(tx, 'ann'), options)).value
  expect(sorted(await Promise.all([bet(), bet(), bet()]))).toEqual([0, 1, 2])
})

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  serializeByClaims(async () => {
    const { db, url, close } = await openDatabase(sharedMongo)
    await mongodb(db).migrate()
    await db.createCollection('bets')
    const second = new MongoClient(url)
    return {
      here: createOnce({ store: mongodb(db), quiet: true }),
      there: createOnce({ store: mongodb(second.db()), quiet: true }),
      async bet(tx, player) {
        const count = await tx.collection('bets').countDocuments({ player })
        await tx.collection('bets').insertOne({ player })
        return count
      },
      close: () => second.close().then(close),
    }
  })

  test('a request keeps its name while it waits for a document that the requests of other names write', async () => {
    const { db, url } = await freshDatabase(sharedMongo)
    const second = new MongoClient(url)
    onTestFinished(() => second.close())
    await db.createCollection('bets')
    await db.collection('house').insertOne({ name: 'house', bets: 0 })
    const routes = [db, second.db()].map((own) =>
      idempotency(
        createOnce({ store: mongodb(own), quiet: true }),
        { scope: () => 'casino', operation: 'bet', waitMs: 120_000, serializeBy: ({ url }) => url },
        async ({ url: player }, { tx }) => {
          const count = await tx.collection('bets').countDocuments({ player })
          await tx.collection('house').updateOne({ name: 'house' }, { $inc: { bets: 1 } })
          await tx.collection('bets').insertOne({ player })
          return new Response(`${player.at(-1)}${count}`)
        },
      ),
    )
    const bet = async (n: number) => {
      const init = { method: 'POST', headers: { 'idempotency-key': randomUUID() } }
      return (await routes[n % 2]?.(new Request(`http://127.0.0.1/${'abc'[n % 3]}`, init)))?.text()
    }
    const answers = await Promise.all(Array.from({ length: 24 }, (_, n) => bet(n)))
    expect(new Set(answers)).toEqual(new Set(answers.map((_, n) => `${'abc'[n % 3]}${Math.floor(n / 3)}`)))
  })
})
