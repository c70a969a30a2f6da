/**
 * Documents of MongoDB as a release wrote them: each file is loaded into a database of today, and opened.
 *
 * test/released/stored/mongodb-N.jsonl is never changed after its release. A new collection or format needs the next file, which
 * `STORED_FIXTURES=write npx vitest run --project heavy test/released/mongodb` makes after `NEWEST` is raised.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { BSON, type Db, type Document } from 'mongodb'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TenantUse } from '../../src/adapters/stores/mongodb/job/tenants.ts'
import { PREFIX } from '../../src/adapters/stores/mongodb/schema/collection-declaration.ts'
import { COLLECTIONS } from '../../src/adapters/stores/mongodb/store.ts'
import { type UndoableAct, undoAct } from '../../src/admin/repair/undo-act.ts'
import { identify } from '../../src/domain/operation/identity.ts'
import { deliveryOf, OPTIONS } from '../../tools/conformance/store/inbox-setup.ts'
import { ANN } from '../admin/orders.ts'
import { advance, openDatabase, ownCollections, sharedMongo, type TestDatabase } from '../support/mongodb.ts'
import { drained } from '../support/scenes/encrypted-shop.ts'
import {
  type App,
  appOn,
  connectionTo,
  eventId,
  inSteps,
  mark,
  named,
  request,
  VALUE,
  writeSamples,
  YEARLY,
} from './mongodb-samples.ts'

const NEWEST = 3
const fileOf = (version: number) => `test/released/stored/mongodb-${version}.jsonl`

type Sample = readonly [collection: string, document: Document]

const ran = (): never => {
  throw new Error('the work ran')
}
const idOf = (key: string) => identify('orders', key).id
const entryOf = async ({ store }: App, messageId: string) =>
  (await store.inbox.listQuarantine({ limit: 9 })).find((entry) => entry.messageId === messageId)?.id ?? ''

/** For each collection: opens its documents as the flows do. */
const READERS: Readonly<Record<string, (app: App, samples: readonly Sample[]) => Promise<void>>> = {
  async operation(app) {
    const { once } = app
    expect((await once.transaction(named('finished'), ran)).value).toEqual(VALUE)
    await expect(once.transaction(named('erased'), ran)).rejects.toMatchObject({ code: 'ERASED' })
    expect((await once.run(named('provisional'), ran)).value).toEqual(VALUE)
    await expect(once.run(named('accounted'), ran)).rejects.toMatchObject({ code: 'NOT_APPLIED' })
    const response = await request(app, ran)
    expect([response.status, await response.json()]).toEqual([201, VALUE])
    expect(await once.admin.history({ id: idOf('redriven') })).toMatchObject([
      { event: 'parked' },
      { event: 'redriven' },
    ])
  },
  async step({ once }) {
    expect((await once.admin.show({ id: idOf('proven') }))?.steps).toMatchObject([{ name: 'charge', state: 'done' }])
    expect((await once.run(named('in steps'), (op) => inSteps(op, ran))).value).toEqual([VALUE, VALUE, VALUE])
  },
  async latest({ once }) {
    const payloads: unknown[] = []
    const kind = once.define('index', { handler: (_op, payload: unknown) => void payloads.push(payload) })
    await kind.start({ ...named('latest'), payload: 3 }, { whenExists: 'latest' })
    await drained(once.worker({ kinds: [kind] }))
    expect(payloads).toEqual([3])
  },
  async tenant({ db }) {
    const tenants = new TenantUse(connectionTo(db), { name: 'sync', perScope: 1, hasTenants: true }, new Date())
    const scopes = await tenants.readAll()
    expect(scopes.map(tenants.of)).toEqual([{ concurrency: 2, everyMs: 1_800_030, turnAtMs: expect.any(Number) }])
  },
  async schedule({ once }) {
    const report = once.define('report', { handler: (_op, _payload: string) => null })
    expect((await report.schedules()).schedules).toMatchObject([{ key: 'yearly', ...YEARLY }])
    expect(await report.schedule('yearly', YEARLY)).toBe('unchanged')
  },
  async unaccounted({ once }) {
    expect(await once.admin.unaccounted()).toMatchObject([{ id: idOf('unaccounted'), effect: 'charge', applied: true }])
  },
  async outbox({ store }) {
    const history = await (await store.eraser?.())?.messages('history', { limit: 9 })
    expect(history?.messages).toMatchObject([{ content: { payload: JSON.stringify(VALUE) } }])
    const whole = (topic: 'pending' | 'redriven' | 'parked') => ({
      id: eventId(topic),
      topic,
      orderingKey: topic,
      payload: JSON.stringify(VALUE),
    })
    expect((await store.outbox.read(0, [], 9, 1_000_000)).rows).toMatchObject([whole('redriven'), whole('pending')])
    expect((await store.outbox.due(0, [], 9, 1_000_000)).rows).toMatchObject([{ ...whole('parked'), attempts: 1 }])
    expect(await store.outbox.quarantined(9)).toMatchObject([{ id: eventId('quarantined'), lastError: 'too large' }])
    expect(await store.outbox.purgeHistory({ graceMs: 0, limit: 9 })).toMatchObject({ removed: 1 })
  },
  async outbox_lane({ once, store }) {
    await once.admin.adopt(ANN)
    expect(await store.outbox.acquire(0, crypto.randomUUID(), 1_000)).toMatchObject({ lease: { fence: 2 }, deaths: 0 })
  },
  async inbox({ store }) {
    expect(await store.inbox.lookup([mark('applied')])).toEqual(['duplicate'])
    expect(await store.inbox.readResult(mark('applied').id)).toBe('a result')
  },
  async inbox_version({ store }) {
    const open = await store.inbox.openGuarded([{ mark: mark('quarantined') }], OPTIONS)
    try {
      await open.ask()
      const isNewer = (more: bigint) => open.ifNewer('billing', 'order-1', 2n ** 60n + more)
      expect([await isNewer(0n), await isNewer(1n)]).toEqual([false, true])
    } finally {
      await open.rollback()
    }
  },
  async inbox_waiting({ store }) {
    const due = {
      consumer: 'billing',
      owner: crypto.randomUUID(),
      limit: 9,
      leaseMs: 1_000,
      headsOnly: false,
      except: [],
    }
    const whole = (messageId: 'waiting' | 'redriven') => ({ mark: mark(messageId), delivery: deliveryOf() })
    expect((await store.inbox.claimDue(due)).claimed).toMatchObject([whole('waiting'), whole('redriven')])
  },
  async inbox_quarantine(app) {
    expect(await app.store.inbox.readQuarantined(await entryOf(app, 'quarantined'))).toEqual(deliveryOf())
  },
  async inbox_piece(app) {
    expect(await app.store.inbox.readQuarantined(await entryOf(app, 'in pieces'))).toEqual(deliveryOf())
  },
  async progress({ once }) {
    expect(await once.checkpoint({ scope: 'orders', name: 'export' })).toMatchObject({ position: VALUE })
  },
  async undo({ once, store }, samples) {
    const acts = samples.flatMap(([name, { act, subject, accountedAt, providerKey }]): [UndoableAct, string][] => {
      // An accounting is undone from its entry in the list. Only older files also have a copy in `undo`.
      if (name === 'unaccounted' && accountedAt !== null) return [['effect.account', String(providerKey)]]
      return name === 'undo' && act !== 'effect.account' ? [[act as UndoableAct, String(subject)]] : []
    })
    expect(new Set(acts.map(([act]) => act)).size).toBe(9)
    for (const [act, subject] of acts) expect(await undoAct(store as never, act, subject, ANN), act).toBe('undone')
    const states = (await once.admin.unfinished()).map(({ key, state }) => `${key}: ${state}`)
    expect(states).toEqual([
      'in steps: processing',
      'provisional: unknown',
      'proven: unknown',
      'handed over: unknown',
      'redriven: parked',
    ])
    const { outbox, inbox } = await once.admin.quarantined()
    expect([outbox.length, inbox.length, (await once.admin.unaccounted()).length]).toEqual([3, 4, 2])
    for (const { id } of inbox) expect(await store.inbox.readQuarantined(id)).toEqual(deliveryOf())
  },
  async audit({ once }) {
    expect((await once.admin.show({ id: idOf('proven') }))?.audit).toMatchObject([{ act: 'effect.resolve', ...ANN }])
  },
  async control({ store }) {
    expect(await (await store.controls?.())?.pauses()).toMatchObject([
      { part: 'kind', name: 'paused', endsInMs: null, ...ANN },
    ])
  },
  async route({ store }) {
    expect(await store.routes?.names('identity')).toEqual(['POST /payments'])
  },
  async secret({ store }, samples) {
    const [, { value }] = samples.find(([name]) => name === 'secret') as Sample
    expect(await store.references?.secret()).toEqual(Buffer.from((value as BSON.Binary).buffer))
  },
}

async function dump(db: Db): Promise<Sample[]> {
  const samples: Sample[] = []
  for (const name of (await ownCollections(db)).sort()) {
    const documents = await db.collection(name).find({}, { promoteValues: false }).toArray()
    samples.push(...documents.map((document): Sample => [name.slice(PREFIX.length), document]))
  }
  return samples
}

/** The first line is the time of writing. */
function frozen(version: number): { readonly at: Date; readonly samples: readonly Sample[] } {
  const lines = readFileSync(fileOf(version), 'utf8').trimEnd().split('\n')
  const [at, ...samples] = lines.map((line) => BSON.EJSON.parse(line, { relaxed: false }) as unknown)
  return { at: at as Date, samples: samples as Sample[] }
}

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await appOn(database.db).once.migrate()
  })
  afterAll(() => database.close())

  /** As if the samples had been written a minute ago. */
  async function loaded(version: number): Promise<readonly Sample[]> {
    const { db } = database
    const { at, samples } = frozen(version)
    await Promise.all(
      Object.keys(READERS).map(async (name) => {
        await db.collection(PREFIX + name).deleteMany({})
        const documents = samples.flatMap(([own, document]) => (own === name ? [document] : []))
        if (documents.length > 0) await db.collection(PREFIX + name).insertMany(documents)
      }),
    )
    await advance(db, at.getTime() + 60_000 - Date.now())
    return samples
  }

  test('R41: the newest file has every collection, in the formats that are written today', async () => {
    await writeSamples(database.db)
    const written = await dump(database.db)
    if (process.env['STORED_FIXTURES'] === 'write' && !existsSync(fileOf(NEWEST))) {
      writeFileSync(
        fileOf(NEWEST),
        [new Date(), ...written].map((line) => `${BSON.EJSON.stringify(line, { relaxed: false })}\n`).join(''),
      )
    }
    const formatsOf = (samples: readonly Sample[]) =>
      new Set(samples.map(([name, { format }]) => `${name} ${Number(format)}`))
    expect(formatsOf(written)).toEqual(formatsOf(frozen(NEWEST).samples))
    const declared = new Set(COLLECTIONS.map(({ name }) => name.slice(PREFIX.length)))
    expect([new Set(written.map(([name]) => name)), new Set(Object.keys(READERS))]).toEqual([declared, declared])
  })

  test('R41: a relay gets an event of a newer format with an encoding that it cannot send', async () => {
    await loaded(NEWEST)
    await database.db.collection(`${PREFIX}outbox`).updateMany({}, { $set: { format: 99 } })
    const { rows } = await appOn(database.db).store.outbox.read(0, [], 1, 1_000_000)
    expect(rows).toMatchObject([{ encoding: 'format 99' }])
  })

  describe.for(Object.entries(READERS))('%s', ([name, read]) => {
    test.for(Array.from({ length: NEWEST }, (_, at) => at + 1))(
      'R41: the documents of file %i are opened whole',
      async (version) => {
        const samples = await loaded(version)
        if (samples.some(([own]) => own === name)) await read(appOn(database.db), samples)
      },
    )

    test('R41: a document of a newer format is refused', async () => {
      const samples = await loaded(NEWEST)
      // A waiting message with a shared body has format 2: ./shared-bodies.heavy.test.ts.
      const format = name === 'inbox_waiting' ? 2 : 1
      await database.db.collection(PREFIX + name).updateMany({}, { $inc: { format } })
      await expect(read(appOn(database.db), samples)).rejects.toMatchObject({ code: 'SCHEMA_NEWER' })
    })
  })
})
