/** `serializeBy` behind a pooler, on further drivers, and on MongoDB. */
import { randomUUID } from 'node:crypto'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { freshDatabase, openDatabase, sharedMongo } from '../../support/mongodb.ts'
import { canStartPgBouncer, type PgBouncer, startPgBouncer } from '../../support/services/pgbouncer.ts'
import { betOnPostgres, operation, serializeByClaims, walletsOnPostgres } from './serialize-by.cases.ts'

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

test('on PGlite, the works of a name run one after the other under REPEATABLE READ', async () => {
  const pool = migratedPglite()
  onTestFinished(() => pool.end())
  await pool.query('create table bets (player text)')
  const once = createOnce({ store: postgres(pool) })
  const options = { serializeBy: 'ann', isolation: 'repeatable read' } as const
  const bet = async () => (await once.transaction(operation(), ({ tx }) => betOnPostgres(tx, 'ann'), options)).value
  expect((await Promise.all([bet(), bet(), bet()])).sort()).toEqual([0, 1, 2])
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
    expect(answers.sort()).toEqual([...'abc'].flatMap((player) => [...'01234567'].map((count) => player + count)))
  })
})
