/** The listeners of a large event share one stored body. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { NewWaiting } from '../../../src/contracts/store/inbox/inbox-store.ts'
import { SHARED_BYTES_MIN } from '../../../src/domain/listener/outbox-to-inbox-rows.ts'
import { unprocessable } from '../../../src/index.ts'
import { deliveryOf, markOf, waitingOf, withInbox } from '../../../tools/conformance/store/inbox-setup.ts'
import { BECOME_COPY } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { emptyPglitePool, pgliteHarness } from '../../support/harnesses/pglite.ts'
import { postgresJsHarness } from '../../support/harnesses/postgres-js.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { DRIVERS } from '../../support/postgres-js.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { CARD, type Database, type Keys, NAMES, onMongo, onPostgres, orderOf, shopOn } from './shared-body-scene.ts'

const ACT = { actor: 'ann', reason: 'test' }
const ENCRYPTED = { encryption: { current: 'k', keys: { k: keyOf(7) } } }
const BOTH: [string, Keys][] = [
  ['plain', {}],
  ['encrypted', ENCRYPTED],
]
const ANN = { messages: { field: 'customer', value: 'ann' } }
const HOUR_MS = 3_600_000
const CLAIM = { consumer: 'listener:mail', owner: randomUUID(), leaseMs: HOUR_MS, headsOnly: true, except: [] }
const [ann, bob] = [orderOf('ann'), orderOf('bob')]
const refusing = {
  handle() {
    throw unprocessable('not now')
  },
}

function sharedBodyTests(open: () => Promise<Database>): void {
  test.for(BOTH)('a %s body is stored once, reaches each listener, and goes with the last row', async ([, keys]) => {
    const shop = await shopOn(await open(), keys)
    const [id = ''] = await shop.add([ann, bob], 'key')
    expect([await shop.waiting(), await shop.bodies()]).toEqual([6, 2])
    expect(await shop.placesOf(CARD)).toEqual(keys.encryption ? [] : [expect.stringMatching(/^inbox_(body|piece)/)])
    const shown = await shop.once.admin.message({ id })
    expect(shown.map(({ body }) => body)).toEqual(NAMES.map(() => JSON.stringify(ann)))
    await shop.once.admin.purge()
    await shop.workOff(['mail', 'sales'])
    expect(await shop.bodies()).toBe(2)
    await shop.workOff(['stock'])
    expect(shop.got).toEqual({ mail: [ann, bob], sales: [ann, bob], stock: [ann, bob] })
    expect([await shop.waiting(), await shop.bodies(), shop.warnings]).toEqual([0, 0, []])
  })

  test('a small event, and a large one with a single listener, keep their body in their rows', async () => {
    const shop = await shopOn(await open())
    await shop.add([orderOf('ann', SHARED_BYTES_MIN - 100)])
    await shop.workOff(['sales', 'stock'], { topics: [], retired: ['placed'] })
    await shop.add([bob])
    expect([await shop.waiting(), await shop.bodies()]).toEqual([2, 0])
  })

  test.for(BOTH)('T7: erase finds a %s body in each place, and then nothing is left', async ([, keys]) => {
    const shop = await shopOn(await open(), keys)
    const { admin } = shop.once
    const left = async () => (await admin.erase(ANN, ACT)).left.map(({ reason }) => reason)
    const entries = async () => (await admin.quarantined()).inbox.map(({ id }) => id)
    await shop.add([ann, bob])
    expect(await left()).toEqual(['waiting', 'waiting', 'waiting'])
    await shop.workOff(NAMES, {
      handle: ({ message }) => JSON.stringify(message.body).includes('ann') && refusing.handle(),
    })
    expect([await left(), await shop.bodies()]).toEqual([['quarantined', 'quarantined', 'quarantined'], 0])
    await admin.discardMessages({ inbox: await entries() }, ACT)
    expect(await admin.erase(ANN, ACT)).toMatchObject({ messages: 3, complete: true })
    expect(await shop.placesOf(CARD)).toEqual([])
  })

  test.for(BOTH)('a %s body outlasts quarantine, discard, redrive and their undo', async ([, keys]) => {
    const shop = await shopOn(await open(), keys)
    const { admin } = shop.once
    await shop.add([ann])
    await shop.workOff(['mail'], refusing)
    await shop.workOff(['sales', 'stock'])
    const [id = ''] = (await admin.quarantined()).inbox.map((entry) => entry.id)
    await admin.discardMessages({ inbox: [id] }, ACT)
    expect(await admin.undo({ discard: { inbox: id } }, ACT)).toBe('undone')
    await admin.redriveMessages({ inbox: [id] }, ACT)
    expect(await admin.undo({ redrive: { inbox: id } }, ACT)).toBe('undone')
    await admin.redriveMessages({ inbox: [id] }, ACT)
    await shop.workOff(['mail'])
    expect([shop.got['mail'], await shop.bodies()]).toEqual([[ann], 0])
  })

  test('an operator who sets waiting rows aside gets their bodies into the quarantine', async () => {
    const shop = await shopOn(await open())
    const [id = ''] = await shop.add([ann])
    const rows = (await shop.inbox.listWaiting({ limit: 3 })).map((row) => row.id)
    await (await shop.store().bulk?.())?.setAside('inbox', rows, ACT)
    const shown = await shop.once.admin.message({ id })
    expect(shown.map(({ state, body }) => [state, body])).toEqual(NAMES.map(() => ['quarantined', JSON.stringify(ann)]))
    expect(await shop.bodies()).toBe(0)
  })

  test('I15: the listener that takes over from a crashed one gets the body', async () => {
    const shop = await shopOn(await open())
    await shop.add([ann])
    await shop.inbox.claimDue({ ...CLAIM, limit: 1 })
    await shop.workOff(['sales', 'stock'])
    await shop.advance(2 * HOUR_MS)
    await shop.workOff(['mail'])
    expect([shop.got['mail'], await shop.bodies()]).toEqual([[ann], 0])
  })

  test('a repeat of the relay stores the missing rows, and leaves no body without a row', async () => {
    const shop = await shopOn(await open())
    const rows = NAMES.map((name) => waitingOf(markOf('a', { consumer: `listener:${name}` }), { dueInMs: 0 }))
    const sharing = (count: number, bodyId = randomUUID()) => rows.slice(0, count).map((row) => ({ ...row, bodyId }))
    expect(await shop.inbox.wait(sharing(2))).toEqual(['waiting', 'waiting'])
    expect(await shop.inbox.wait(sharing(2))).toEqual(['stored', 'stored'])
    expect(await shop.bodies()).toBe(1)
    expect(await shop.inbox.wait(sharing(3))).toEqual(['stored', 'stored', 'waiting'])
    for (const { mark, delivery } of rows) {
      const { claimed } = await shop.inbox.claimDue({ ...CLAIM, consumer: mark.consumer, limit: 1 })
      expect(claimed.map((row) => row.delivery)).toEqual([{ ...delivery, body: Buffer.from(delivery.body) }])
      for (const { claim } of claimed) await shop.inbox.discard(claim)
    }
    expect(await shop.bodies()).toBe(0)
  })

  test('a prefetch counts the bytes of shared bodies', async () => {
    const shop = await shopOn(await open())
    await shop.add([ann, bob, ann, bob])
    const prefetch = { owner: CLAIM.owner, limit: 4, bytesMax: SHARED_BYTES_MIN, perKey: 1 }
    expect((await shop.inbox.claimDue({ ...CLAIM, limit: 0, prefetch })).claimed).toHaveLength(1)
  })

  test('a process without the key names that key, and leaves the event', async () => {
    const shop = await shopOn(await open(), ENCRYPTED)
    await shop.add([ann])
    await shop.listen(['mail'], {}, shop.processOf({}))
    await eventually('a warning', () => shop.warnings.some(({ message }) => message.includes('key "k"')))
    expect([shop.got, await shop.waiting()]).toEqual([{}, 3])
  })
}

describe('PostgreSQL', () => {
  sharedBodyTests(onPostgres)

  test('an event of 100 kB with 20 listeners takes less than three times its size', async () => {
    const database = await onPostgres()
    const shop = await shopOn(database)
    const payload = Array.from({ length: 2_500 }, () => randomUUID())
    // The log would also have the writes of the server's other databases.
    const stored = async () => {
      const sizes = ['inbox_waiting', 'inbox_body'].map((name) => `pg_table_size('effectively_once.${name}')`)
      return Number((await database.pool.query(`select ${sizes.join(' + ')} as bytes`)).rows[0].bytes)
    }
    await shop.workOff(Array.from({ length: 17 }, (_, at) => `more-${at}`))
    const before = await stored()
    await shop.add([payload])
    expect(await shop.waiting()).toBe(20)
    expect((await stored()) - before).toBeLessThan(3 * JSON.stringify(payload).length)
  })

  test.for(['read committed', 'repeatable read'] as const)(
    'under %s, batches that end together run once each, and leave no body',
    async (isolation) => {
      const shop = await shopOn(await onPostgres())
      await shop.add(Array.from({ length: 30 }, () => ann))
      const together = Promise.withResolvers<void>()
      const batches: number[] = []
      await shop.workOff(NAMES, {
        isolation,
        async handleBatch({ tx, messages }) {
          await (tx as pg.PoolClient).query('select')
          if (batches.push(messages.length) === NAMES.length) together.resolve()
          await together.promise
        },
      })
      expect(batches.reduce((sum, size) => sum + size)).toBe(90)
      expect([await shop.bodies(), shop.warnings]).toEqual([0, []])
    },
  )

  test('under serializable, handlers that end together run once each, and leave no body', async () => {
    const shop = await shopOn(await onPostgres())
    await shop.add([ann])
    const together = Promise.withResolvers<void>()
    let runs = 0
    await shop.workOff(NAMES, {
      isolation: 'serializable',
      async handle({ tx }) {
        await (tx as pg.PoolClient).query('select')
        if (++runs === NAMES.length) together.resolve()
        await together.promise
      },
    })
    expect([runs, await shop.bodies()]).toEqual([3, 0])
  })

  test('on a guarded pool, each listener gets the body, its write commits, and no body is left', async () => {
    const database = await onPostgres()
    const pool = guardedPool(database.pool)
    const shop = await shopOn({ ...database, store: () => postgres(pool) as never })
    await pool.query('create table heard (body jsonb)')
    await shop.add([ann])
    expect(await shop.bodies()).toBe(1)
    await shop.workOff(NAMES, { handle: ({ message }) => pool.query('insert into heard values ($1)', [message.body]) })
    const { rows } = await pool.query('select body from heard')
    expect([rows, await shop.bodies(), shop.warnings]).toEqual([NAMES.map(() => ({ body: ann })), 0, []])
  })

  test('T2: an encrypted row does not open the body of another event', async () => {
    const database = await onPostgres()
    const shop = await shopOn(database, ENCRYPTED)
    await shop.add([ann, bob])
    await database.pool.query(`update effectively_once.inbox_body own
      set body = (select body from effectively_once.inbox_body where id <> own.id)`)
    await shop.workOff(['mail'])
    const reasons = (await shop.once.admin.quarantined()).inbox.map(({ reason }) => reason)
    expect([shop.got, reasons]).toEqual([{}, ['undecodable', 'undecodable']])
  })

  test('a row whose body was deleted by hand reaches no handler', async () => {
    const database = await onPostgres()
    const shop = await shopOn(database)
    await shop.add([ann])
    await database.pool.query('delete from effectively_once.inbox_body')
    await shop.listen(['mail'], { decode: 'bytes' })
    await eventually('a warning', () => shop.warnings.length > 0)
    expect([shop.got, await shop.waiting()]).toEqual([{}, 3])
  })

  test('the reset of a copy deletes the bodies', async () => {
    const database = await onPostgres()
    const shop = await shopOn(database)
    await shop.add([ann])
    await database.pool.query(BECOME_COPY)
    await shop.processOf().admin.resetCopy({ ...ACT, environment: 'staging' })
    expect(await shop.placesOf(CARD)).toEqual([])
  })
})

test.for([
  ['postgres.js 3', () => postgresJsHarness(DRIVERS[3])],
  ['postgres.js 4', () => postgresJsHarness(DRIVERS[4])],
  ['PGlite', () => pgliteHarness(emptyPglitePool({ pipeline: false }))],
] as const)('%s: rows with and without a shared body come back byte for byte', ([, harness]) =>
  withInbox(harness(), async ({ inbox, claimDue, applyAll }) => {
    const [one, two] = [randomUUID(), randomUUID()]
    const rows = [one, undefined, two, one].map((bodyId) => {
      const delivery = deliveryOf({ body: Buffer.from(`\0${bodyId}`) })
      return waitingOf(markOf(), { delivery, bodyId })
    })
    await inbox.wait(rows)
    const claimed = await claimDue({ limit: 4 })
    const contentOf = ({ delivery }: Pick<NewWaiting, 'delivery'>) => [delivery.transport, [...delivery.body]]
    expect(claimed.map(contentOf)).toEqual(rows.map(contentOf))
    for (const run of claimed) expect(await applyAll([run])).toEqual(['new'])
  }),
)

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  sharedBodyTests(() => onMongo(sharedMongo))

  const leaving = (reason: string | null) => ({
    $set: { leaving: { key: null, reason }, shelf: 'claimed', reason: 'claimed' },
  })

  test('a poll removes the last row if its process died after the removal of the body', async () => {
    const { db, ...database } = await onMongo(sharedMongo)
    const shop = await shopOn(database)
    await shop.add([ann])
    await shop.workOff(['sales', 'stock'])
    await db.collection('effectively_once.inbox_waiting').updateMany({}, leaving('refused'))
    await db.collection('effectively_once.inbox_piece').deleteMany()
    await shop.inbox.claimDue({ ...CLAIM, limit: 1 })
    expect(await shop.waiting()).toBe(0)
  })
})
