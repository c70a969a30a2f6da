import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as happens } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency, onceOf, operationStatus } from '../../../../../src/adapters/frameworks/express/index.ts'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, found } from '../../../../../src/index.ts'
import { fakeProvider } from '../../../../../tools/testing/index.ts'
import { eventually } from '../../../../support/eventually.ts'
import { send } from '../../../../support/http/client.ts'
import {
  advance,
  openDatabase,
  ownCollections,
  sharedMongo,
  sharedShards,
  type TestDatabase,
} from '../../../../support/mongodb.ts'
import { programOf } from '../../../../support/processes/program.ts'
import { type ChargeSetup, chargeAndBook, ENCRYPTED, type Order } from '../../../../support/scenes/mongodb-charge.ts'

const CUSTOMER = 'Ada Lovelace'
const BY = { actor: 'ann', reason: 'seen at the provider' }

describe
  .skipIf(sharedMongo === undefined)
  .each([
    ['a replica set', sharedMongo, false],
    sharedShards === undefined
      ? ['a replica set, encrypted', sharedMongo, true]
      : ['two shards, encrypted', sharedShards, true],
  ])('jobs of the public API on %s', (_, url, isEncrypted) => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(url)
    await mongodb(database.db).migrate()
    await database.db.createCollection('bookings')
  })
  afterAll(() => database.close())

  async function shop(setup: Partial<ChargeSetup> = {}) {
    const { db } = database
    const provider = await fakeProvider()
    const store = mongodb(db, { answerTimeoutMs: 60_000 })
    const once = createOnce({ store, ...(isEncrypted && ENCRYPTED) })
    const charge = (op: Parameters<typeof chargeAndBook>[0], order: Order) =>
      chargeAndBook(op, order, { providerUrl: provider.url, ...setup })
    const kind = once.define('order.charge', { handler: charge })
    onTestFinished(async () => {
      await once.stop()
      await provider.stop()
    })
    const order = { reference: randomUUID(), customer: CUSTOMER }
    const bookings = () => db.collection('bookings').countDocuments({ reference: order.reference })
    return {
      db,
      once,
      provider,
      charge,
      kind,
      order,
      bookings,
      operation: { scope: 'shop', key: order.reference, payload: order },
      /** Lets the worker run until no operation is in progress, and returns the counts of charges and bookings. */
      worked: async () => {
        const worker = once.worker({ kinds: [kind], onEvent: () => {} })
        await worker.start()
        await eventually('the jobs are finished', async () => {
          await worker.drain()
          return (await once.admin.unfinished({ states: ['processing'] })).length === 0
        })
        await worker.stop()
        return [provider.count(), await bookings()]
      },
    }
  }

  async function listening(app: express.Express): Promise<number> {
    const server = app.listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await happens(server, 'listening')
    return (server.address() as AddressInfo).port
  }

  test('once.run charges once although the answer is lost, and a repeat gets the outcome', async () => {
    const { db, once, provider, charge, order, operation, bookings } = await shop()
    provider.fault({ kind: 'answerLost', times: 1 })
    const first = await once.run(operation, (op) => charge(op, order))
    const second = await once.run(operation, (op) => charge(op, order))
    expect([first.replayed, second.replayed, second.value]).toEqual([false, true, first.value])
    expect([provider.count(), await bookings()]).toEqual([1, 1])
    const stored = await Promise.all((await ownCollections(db)).map((name) => db.collection(name).find().toArray()))
    expect(JSON.stringify(stored).includes(CUSTOMER)).toBe(!isEncrypted)
  })

  test('an unknown effect is listed, and its operation continues after a proof', async () => {
    const { once, provider, charge, order, operation, bookings } = await shop({ delivery: 'at-most-once' })
    const run = () => once.run(operation, (op) => charge(op, order))
    provider.fault({ kind: 'answerLost', times: 1 })
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    const [unknown] = await once.admin.unfinished({ states: ['unknown'] })
    await once.admin.resolve(
      { providerKey: String(unknown?.unknownEffects[0]?.providerKey) },
      found({ id: 'ch_7' }),
      BY,
    )
    expect((await run()).value).toEqual({ charge: 'ch_7', customer: CUSTOMER })
    expect([provider.count(), await bookings()]).toEqual([1, 1])
  })

  test('a worker takes over from an owner that was killed inside a step, whose transaction is still open', async () => {
    const { db, provider, kind, operation, worked } = await shop()
    expect(await kind.start(operation)).toBe('started')
    const env = { DATABASE_URL: database.url, PROVIDER_URL: provider.url, ...(isEncrypted && { ENCRYPTED: '1' }) }
    const owner = spawn(process.execPath, [await programOf('mongodb-job.ts')], { env, stdio: 'inherit' })
    onTestFinished(() => void owner.kill('SIGKILL'))
    expect(await happens(owner, 'exit')).toEqual([null, 'SIGKILL'])
    // The open transaction would hold up the drop of the database for a minute.
    onTestFinished(async () => {
      const admin = db.client.db('admin')
      const own = { appName: db.databaseName, transaction: { $exists: true } }
      const open = await admin.aggregate<{ lsid: { id: unknown } }>([{ $currentOp: {} }, { $match: own }]).toArray()
      for (const { lsid } of open) await admin.command({ killSessions: [{ id: lsid.id }] })
    })
    await advance(db, 31_000)
    expect(await worked()).toEqual([1, 1])
    expect(await kind.run(operation)).toMatchObject({ replayed: true, value: { customer: CUSTOMER } })
  })

  test('a job that guarded work starts is rolled back and committed with that work', async () => {
    const { once, kind, operation, worked } = await shop()
    const place = (fails: boolean) =>
      once.transaction({ ...operation, scope: 'orders' }, async () => {
        const answers = [await kind.start(operation), await kind.start(operation)]
        if (fails) throw new Error('out of stock')
        return answers
      })
    await expect(place(true)).rejects.toThrow('out of stock')
    expect(await worked()).toEqual([0, 0])
    expect((await place(false)).value).toEqual(['started', 'exists'])
    expect(await worked()).toEqual([1, 1])
  })

  test('works that start the same job at once all commit, and the job runs once', async () => {
    const { once, kind, operation, worked } = await shop()
    const works = Array.from({ length: 4 }, () =>
      once.transaction({ scope: 'orders', key: randomUUID(), payload: null }, () => kind.start(operation)),
    )
    const answers = (await Promise.all(works)).map(({ value }) => String(value))
    expect(answers.sort()).toEqual(['exists', 'exists', 'exists', 'started'])
    expect(await worked()).toEqual([1, 1])
  })

  test('a job exists if and only if the application commits its own session', async () => {
    const { db, kind, operation, worked } = await shop()
    const place = (fails: boolean) =>
      db.client.withSession((session) =>
        session.withTransaction(async () => {
          await kind.startIn(session, operation)
          if (fails) throw new Error('out of stock')
        }),
      )
    await expect(place(true)).rejects.toThrow('out of stock')
    expect(await worked()).toEqual([0, 0])
    await place(false)
    expect(await worked()).toEqual([1, 1])
  })

  test('a job finishes a request that failed after its charge, and the retry gets its response', async () => {
    let failures = 1
    const whileBooking = () => {
      if (failures-- > 0) throw new Error('the handler fails')
    }
    const { db, once, charge, kind, order, worked } = await shop({ whileBooking })
    const finish = { job: kind, payload: () => order, status: 201 }
    const app = express().post('/', idempotency(once, { scope: () => 'shop', mode: 'run', finish }), (req, res) =>
      charge(onceOf(once, req).op, order).then(
        (value) => res.status(201).json(value),
        () => res.sendStatus(500),
      ),
    )
    const port = await listening(app)
    const post = () => send(port, { path: '/', key: order.reference, body: '{}' })
    expect((await post()).status).toBe(500)
    await advance(db, 5_000)
    expect(await worked()).toEqual([1, 1])
    const retry = await post()
    expect([retry.status, retry.json()['customer']]).toEqual([201, CUSTOMER])
  })

  test('a route accepts a job, and its status has the result', async () => {
    const { once, kind, order, worked } = await shop()
    const scope = () => 'shop'
    const app = express()
      .post('/', idempotency(once, { scope, statusPath: '/operations' }), async (req, res) => {
        res.status(202).json(await onceOf(once, req).accept(kind, order))
      })
      .get('/operations/:ref', operationStatus(once, { scope }))
    const port = await listening(app)
    const accepted = await send(port, { path: '/', key: order.reference, body: '{}' })
    expect(await worked()).toEqual([1, 1])
    const status = await send(port, { method: 'GET', path: String(accepted.json()['location']) })
    expect([accepted.status, status.status, status.text.includes(CUSTOMER)]).toEqual([202, 200, true])
  })

  test('two schedulers start each tick once', async () => {
    const { db, once } = await shop()
    const ticks: string[] = []
    const kind = once.define('tick', { handler: (op) => void ticks.push(op.key) })
    const other = createOnce({ store: mongodb(db), ...(isEncrypted && ENCRYPTED) })
    const timing = { everyMs: 1_000, payload: null, overlap: 'replace' } as const
    const parts = [
      once.schedule('ticks', { ...timing, kind }),
      other.schedule('ticks', { ...timing, kind: other.define('tick', { handler: () => {} }) }),
      once.worker({ kinds: [kind] }),
    ]
    onTestFinished(async () => void (await Promise.all(parts.map((part) => part.stop()))))
    await Promise.all(parts.map((part) => part.start()))
    await eventually('two ticks have run', () => ticks.length >= 2)
    expect(new Set(ticks).size).toBe(ticks.length)
  })
})
