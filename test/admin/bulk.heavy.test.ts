/** `once.admin.bulk` and `once.admin.audit` on each store that has them. */
import { randomUUID } from 'node:crypto'
import type { Db } from 'mongodb'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { QUARANTINE } from '../../src/adapters/stores/mongodb/inbox/documents.ts'
import type { LiveAdmin } from '../../src/admin/admin-type.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { type BulkOptions, createOnce, unprocessable } from '../../src/index.ts'
import type { StoreHarness } from '../../tools/conformance/store/harness.ts'
import { eventually } from '../support/eventually.ts'
import { cosmosHarness } from '../support/harnesses/cosmos.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { mongoHarness } from '../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../support/harnesses/pglite.ts'
import { type PgTx, postgresHarness } from '../support/harnesses/postgres.ts'
import { postgresJsHarness } from '../support/harnesses/postgres-js.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { DRIVERS } from '../support/postgres-js.ts'
import { KEYS } from '../support/scenes/encrypted-shop.ts'
import { openScene } from '../support/scenes/inbox.ts'

const embedded = pglitePool({ pipeline: true })
afterAll(() => embedded.end())

const STORES = {
  postgres: postgresHarness({ pipeline: true }),
  'postgres.js': postgresJsHarness(DRIVERS[3]),
  pglite: pgliteHarness(embedded),
  mongodb: mongoHarness(sharedMongo),
} as Record<string, StoreHarness>

const ANN = { actor: 'ann', reason: 'fix 7', perSecond: 100_000 }
const HOUR = { minMs: 3_600_000, maxMs: 3_600_000 }
const LEASE_MS = 600_000
const INBOX = { of: 'inbox' } as const

async function open(harness: StoreHarness) {
  const scene = await openScene(harness)
  onTestFinished(() => scene.close())
  const store: Store<unknown> = scene.opened.store
  const once = createOnce({ store, quiet: true, purge: false })
  const { admin } = once
  const count = async (...[act, filter]: [Parameters<typeof admin.bulk>[0], Parameters<typeof admin.bulk>[1]]) =>
    (await admin.bulk(act, filter, { ...ANN, reason: 'count', dryRun: true })).total
  /** A consumer that keeps quarantining every message. Returns the ids of its attempts. */
  async function refusing(topics: readonly string[]) {
    const tries: string[] = []
    await scene.consume({
      handle({ message }) {
        tries.push(message.id)
        throw unprocessable('no')
      },
    })
    const ids = await scene.publish(...topics.map((topic) => ({ topic })))
    const settled = () =>
      eventually('all are in quarantine', async () => (await count('discard', INBOX)) === ids.length)
    await settled()
    tries.length = 0
    return { ids, tries, settled }
  }
  /** Commits events, and takes their lane as a relay does. */
  async function relaying(keys: readonly (string | undefined)[]) {
    await once.transaction({ scope: 'add', key: randomUUID(), payload: null }, async ({ outbox }) => {
      for (const orderingKey of keys) await outbox.add({ topic: 'paid', orderingKey, payload: null })
    })
    await store.outbox.lanes()
    const taken = await store.outbox.acquire(0, randomUUID(), LEASE_MS)
    if (taken.kind !== 'acquired') throw new Error(taken.kind)
    const { lease } = taken
    const { rows } = await store.outbox.read(0, [], 1_000, 1_000_000)
    const park = (some: typeof rows, delayMs: number) =>
      store.outbox.park(
        lease,
        LEASE_MS,
        some.map(({ seq }) => ({ seq, reason: 'returned', error: 'x', delayMs, counts: true })),
      )
    const due = async () => (await store.outbox.due(0, [], 1_000, 1_000_000)).rows.map(({ id }) => id)
    return { lease, rows, park, due }
  }
  return { scene, store, once, admin, count, refusing, relaying }
}

/** PostgreSQL's log cannot be emptied between tests. */
async function newActs(admin: LiveAdmin): Promise<LiveAdmin['audit']> {
  const [newest] = await admin.audit({ limit: 1 })
  return (filter) => admin.audit({ fromMs: (newest?.atMs ?? 0) + 1, ...filter })
}

/** Runs `first` to its end between the page and the first act of `second`, which so acts on rows that it read too early. */
async function overtaken(store: Store<unknown>, first: () => Promise<unknown>) {
  const part = await store.bulk?.()
  let pages = 0
  const page: NonNullable<typeof part>['page'] = async (...given) => {
    const rows = (await part?.page(...given)) ?? []
    if (++pages === 2) await first()
    return rows
  }
  return createOnce({ store: { ...store, bulk: async () => ({ ...part, page }) as never }, quiet: true, purge: false })
    .admin
}

describe.each(Object.entries(STORES))('%s', (_name, harness) => {
  test('a redrive that is tried, stopped and started twice gives each message one attempt, although all fail again', async () => {
    const { admin, refusing } = await open(harness)
    const audit = await newActs(admin)
    const { ids, tries, settled } = await refusing([...Array(12).fill('paid'), 'other'])
    const redrive = (more: Partial<BulkOptions>) =>
      admin.bulk('redrive', { ...INBOX, topic: 'paid' }, { ...ANN, ...more })
    const preview = await redrive({ dryRun: true })
    expect(preview).toMatchObject({ total: 12, done: 0, message: expect.stringContaining('Would redrive 12 messages') })
    expect(preview.sample).toHaveLength(10)
    expect(await redrive({ limit: 1 })).toMatchObject({ done: 1, stopped: false })
    await settled()
    const stop = new AbortController()
    const onProgress = ({ done }: { done: number }) => done >= 4 && stop.abort()
    const half = await redrive({ perSecond: 40, signal: stop.signal, onProgress })
    expect(half).toMatchObject({ total: 11, done: 4, redrivenBefore: 1, stopped: true })
    await settled()
    await Promise.all([redrive({}), redrive({})])
    await eventually('each was tried', () => tries.length >= 12)
    await settled()
    expect(await redrive({})).toMatchObject({ total: 0, redrivenBefore: 12 })
    expect(tries.toSorted()).toEqual(ids.slice(0, 12).sort())
    expect(await audit({ act: 'redrive' })).toHaveLength(12)
    expect(await redrive({ reason: 'fix 8', dryRun: true })).toMatchObject({ total: 12 })
  })

  test('the audit log is paged newest first, and names the id that undoes a discard', async () => {
    const { admin, count, refusing } = await open(harness)
    const audit = await newActs(admin)
    const { ids } = await refusing(['a', 'b', 'c'])
    expect(await count('discard', { ...INBOX, consumer: 'other' })).toBe(0)
    expect(await count('discard', { ...INBOX, cause: 'exhausted' })).toBe(0)
    expect(await count('discard', { ...INBOX, toMs: 1 })).toBe(0)
    expect(await count('discard', { ...INBOX, error: 'not in the text' })).toBe(0)
    expect(await admin.bulk('discard', { ...INBOX, cause: 'refused', consumer: 'billing' }, ANN)).toMatchObject({
      done: 3,
    })
    const [last] = await audit({ subject: 'billing', limit: 1 })
    const [, messageId, inbox = ''] =
      /^ann discarded the message (\S+) of the topic \S+ \(ID (\d+)\)\. Reason: fix 7$/.exec(`${last?.text}`) ?? []
    expect(ids).toContain(messageId)
    expect(await admin.undo({ discard: { inbox } }, { actor: 'bob', reason: 'wrong' })).toBe('undone')
    const all = await audit()
    expect(all.map(({ actor }) => actor)).toEqual(['bob', 'ann', 'ann', 'ann'])
    expect(await audit({ after: all[1]?.id })).toEqual(all.slice(2))
    expect(await audit({ actor: 'bob' })).toMatchObject([{ text: 'bob took back the discard. Reason: wrong' }])
    expect(await audit({ act: 'undo' })).toEqual(all.slice(0, 1))
    for (const filter of [
      { fromMs: 0, toMs: 1 },
      { fromMs: Number(all[0]?.atMs) + 1 },
      { subject: 'bill' },
      { act: 'disc' },
    ])
      expect(await audit(filter)).toEqual([])
  })

  test('a waiting message is retried once for a reason, and after its discard the next one of its key runs', async () => {
    const { scene, store, admin, count } = await open(harness)
    const tries: string[] = []
    await scene.consume({
      backoff: HOUR,
      orderBy: true,
      handle({ message }) {
        tries.push(message.id)
        if (message.id === 'poison') throw new Error('no')
      },
    })
    await scene.publish(...['poison', 'second', 'third'].map((id) => ({ id, orderingKey: 'k' })))
    const failed = (times: number) =>
      eventually('it waits', async () => {
        // In this order: rows that were read before the attempt look as they do after it.
        if (tries.length < times) return false
        const rows = await store.inbox.listWaiting({ limit: 9 })
        return rows.length === 3 && rows[0]?.reason === 'failed' && !rows[0].claimed
      })
    await failed(1)
    const failing = { ...INBOX, cause: 'handler-fails' }
    expect([await count('discard', INBOX), await count('discard', { ...INBOX, waiting: true })]).toEqual([0, 3])
    const late = await overtaken(store, () => admin.bulk('redrive', failing, ANN).then(() => failed(2)))
    expect(await late.bulk('redrive', { ...INBOX, waiting: true }, ANN)).toMatchObject({
      total: 1,
      refused: { changed: 1 },
    })
    expect(await admin.bulk('redrive', failing, ANN)).toMatchObject({ total: 0, redrivenBefore: 1 })
    expect(await admin.bulk('discard', failing, ANN)).toMatchObject({ done: 1 })
    await eventually('the key continues', () => tries.length >= 4)
    expect(tries).toEqual(['poison', 'poison', 'second', 'third'])
  })

  test('a discard leaves a message that a consumer holds, and finishes one that a killed discard has moved', async () => {
    const { scene, store, admin } = await open(harness)
    const consumer = await scene.consume({ backoff: HOUR, handle: () => Promise.reject(new Error('no')) })
    await scene.publish({}, {})
    await eventually('both wait', () => scene.reported('waiting').length === 2)
    await consumer.stop()
    const [moved = '', held = ''] = (await store.inbox.listWaiting({ limit: 9 })).map(({ id }) => id)
    await (await store.bulk?.())?.setAside('inbox', [moved], ANN)
    await store.inbox.hasten('billing', [held])
    const claim = {
      consumer: 'billing',
      owner: randomUUID(),
      limit: 1,
      leaseMs: LEASE_MS,
      headsOnly: false,
      except: [],
    }
    await store.inbox.claimDue(claim)
    const failing = { ...INBOX, cause: 'handler-fails' }
    expect(await admin.bulk('discard', failing, { ...ANN, reason: 'another' })).toMatchObject({ total: 1, done: 0 })
    expect(await admin.bulk('discard', failing, ANN)).toMatchObject({ done: 1, refused: { held: 1 } })
    expect(await store.inbox.listWaiting({ limit: 9 })).toMatchObject([{ id: held, claimed: true }])
    expect((await admin.quarantined()).inbox).toEqual([])
  })

  test('a discard leaves an event that a relay may be sending, and lets the key of another continue', async () => {
    const { store, admin, relaying } = await open(harness)
    const { lease, rows, park, due } = await relaying(['k', 'k', 'k', undefined])
    const [first = '', second, , inFlight] = rows.map(({ id }) => id)
    await park(rows.slice(0, 1), HOUR.minMs)
    await store.outbox.parkBehind(
      lease,
      LEASE_MS,
      rows.slice(1, 3).map(({ seq }) => seq),
    )
    await park(rows.slice(3), 0)
    const discard = () => admin.bulk('discard', { of: 'outbox', cause: 'no-queue' }, ANN)
    expect(await discard()).toMatchObject({ total: 2, done: 1, refused: { held: 1 } })
    expect(await admin.undo({ discard: { outbox: first } }, ANN)).toBe('undone')
    await store.outbox.stoppedKeys(lease, LEASE_MS)
    expect(await due()).toEqual([inFlight])
    await admin.bulk('discard', { of: 'outbox', messageIds: [first] }, ANN)
    await store.outbox.stoppedKeys(lease, LEASE_MS)
    await eventually('the second is due', async () => (await due()).length === 2)
    expect(await due()).toEqual([second, inFlight])
    await store.outbox.release(lease)
    expect(await discard()).toMatchObject({ total: 1, done: 1 })
  })

  test.each([false, true])(
    'an event that has failed again is not redriven by a slower run (waiting: %s)',
    async (waiting) => {
      const { store, admin, relaying } = await open(harness)
      const { lease, rows, park } = await relaying([undefined, undefined])
      const invalid = rows.map(({ seq }) => ({ seq, reason: 'invalid' as const, error: 'x', stopsKey: false }))
      const fail = (): Promise<unknown> =>
        waiting ? park(rows, HOUR.minMs) : store.outbox.quarantine(lease, LEASE_MS, invalid)
      await fail()
      const filter = { of: 'outbox', waiting } as const
      const late = await overtaken(store, () => admin.bulk('redrive', filter, { ...ANN, limit: 1 }).then(fail))
      expect(await late.bulk('redrive', filter, ANN)).toMatchObject({ done: 1, refused: { changed: 1 } })
      await fail()
      expect(await admin.bulk('redrive', filter, ANN)).toMatchObject({ total: 0, redrivenBefore: 2 })
    },
  )

  test('parked jobs of one kind are redriven once, even by a slower run, and then cancelled', async () => {
    const { store, once, admin, count } = await open(harness)
    let tries = 0
    const handler = () => {
      tries += 1
      throw new RangeError('no')
    }
    const [mail, pay] = ['mail', 'pay'].map((name) => once.define(name, { failuresMax: 1, handler }))
    for (const key of ['a', 'b', 'c']) await mail?.start({ scope: 's', key, payload: null })
    await pay?.start({ scope: 's', key: 'd', payload: null })
    const all = { of: 'operations' } as const
    expect([
      await count('redrive', { ...all, waiting: true }),
      await count('cancel', { ...all, waiting: true }),
    ]).toEqual([0, 4])
    const worker = once.worker({ kinds: [mail, pay] as never, pollMs: 20 })
    await worker.start()
    onTestFinished(() => worker.stop())
    const parked = () => eventually('all are parked', async () => (await count('cancel', all)) === 4)
    await parked()
    const mails = { ...all, kind: 'mail', error: 'RangeError' }
    const late = await overtaken(store, () => admin.bulk('redrive', mails, { ...ANN, limit: 2 }).then(parked))
    expect(await late.bulk('redrive', mails, ANN)).toMatchObject({ done: 1, refused: { changed: 2 } })
    await parked()
    expect(await admin.bulk('redrive', mails, ANN)).toMatchObject({ total: 0, redrivenBefore: 3 })
    expect(tries).toBe(7)
    expect(await admin.bulk('cancel', mails, ANN)).toMatchObject({ done: 3 })
    expect(await admin.unfinished()).toMatchObject([{ kind: 'pay' }])
  })

  test('pages continue behind rows that have left', async () => {
    const { scene, store, once, relaying } = await open(harness)
    const { rows, park } = await relaying([undefined, undefined, undefined])
    await park(rows, HOUR.minMs)
    const kind = once.define('mail', { handler: () => null })
    for (const key of ['a', 'b', 'c']) await kind.start({ scope: 's', key, payload: null })
    await scene.consume({ backoff: HOUR, handle: () => Promise.reject(new Error('no')) })
    await scene.publish({}, {}, {})
    await eventually('all wait', () => scene.reported('waiting').length === 3)
    const part = await store.bulk?.()
    for (const shelf of ['outboxParked', 'inboxWaiting', 'processing'] as const) {
      const page = async (after: string | undefined, limit: number) =>
        (await part?.page(shelf, { after, limit, reason: 'x' })) ?? []
      const [first, second, third] = await page(undefined, 9)
      expect(await page(first?.position, 1)).toEqual([second])
      const id = String(second?.id)
      if (shelf === 'processing') await once.admin.cancel({ id }, { actor: 'ann', reason: 'x' })
      else await part?.setAside(shelf === 'inboxWaiting' ? 'inbox' : 'outbox', [id], ANN)
      expect(await page(second?.position, 9)).toEqual([third])
    }
  })
})

test('mongodb: a redrive that died after its audit is finished by one of two runs', async () => {
  const { once, admin, refusing } = await open(STORES['mongodb'] as StoreHarness)
  const { ids, tries, settled } = await refusing(['a'])
  const act = { id: randomUUID(), name: 'inbox.redrive', actor: ANN.actor, reason: ANN.reason, override: false }
  await once.transaction({ scope: 's', key: 'k', payload: null }, async ({ tx }) => {
    await (tx as Db).collection(QUARANTINE.name).updateMany({}, { $set: { act } })
  })
  await Promise.all([1, 2].map(() => admin.bulk('redrive', INBOX, ANN)))
  await eventually('it was tried', () => tries.length > 0)
  await settled()
  expect(tries).toEqual(ids)
})

test.each(Object.entries({ memory: memoryHarness, cosmos: cosmosHarness as StoreHarness }))(
  '%s: a filter works on the quarantine of the inbox, and the rest is refused by name',
  async (_name, harness) => {
    const { admin, refusing } = await open(harness)
    const { tries, settled } = await refusing(['a', 'b'])
    expect(await admin.bulk('redrive', INBOX, ANN)).toMatchObject({ done: 2 })
    await eventually('each was tried', () => tries.length === 2)
    await settled()
    expect(await admin.bulk('redrive', INBOX, ANN)).toMatchObject({ total: 0, redrivenBefore: 2 })
    await expect(admin.bulk('redrive', { of: 'outbox' }, ANN)).rejects.toThrow(/has no `bulk`/)
    await expect(admin.audit()).rejects.toThrow(/cannot list its audit log/)
  },
)

test('a filter by an encrypted error text needs its key', async () => {
  const { store, admin } = await open(STORES['postgres'] as StoreHarness)
  const once = createOnce({ store, encryption: KEYS, quiet: true, purge: false })
  const kind = once.define('pay', { failuresMax: 1, handler: () => Promise.reject(new RangeError('no')) })
  await kind.run({ scope: 'acme', key: 'k', payload: null }).catch(() => {})
  const filter = { of: 'operations', error: 'RangeError' } as const
  await expect(admin.bulk('redrive', filter, ANN)).rejects.toMatchObject({ code: 'SECRET_MISSING' })
  expect(await once.admin.bulk('redrive', filter, ANN)).toMatchObject({ done: 1 })
})

test.for(['redrive', 'discard'] as const)('a %s waits for a message whose row is briefly locked', async (act) => {
  const { scene, admin, count } = await open(STORES['postgres'] as StoreHarness)
  const failing = { ...INBOX, cause: 'handler-fails' }
  await scene.consume({ backoff: HOUR, handle: () => Promise.reject(new Error('no')) })
  await scene.publish({ id: 'poison' })
  await eventually('it waits', async () => (await count(act, failing)) === 1)
  const blocked = 'select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))'
  const { acting } = await scene.opened.transaction(async (given) => {
    const tx = given as PgTx
    await tx.query('select from effectively_once.inbox_waiting for update')
    const started = admin.bulk(act, failing, ANN)
    await eventually('the act waits for the row', async () => (await tx.query(blocked)).rowCount !== 0)
    return { acting: started }
  })
  expect(await acting).toMatchObject({ done: 1 })
})
