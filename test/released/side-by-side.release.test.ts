/** The real code of the last release on one database with today's. */
import pg from 'pg'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { SHARED_BYTES_MIN } from '../../src/domain/listener/outbox-to-inbox-rows.ts'
import { createOnce, type LiveOnce, type LiveOp, rejected, type WorkerEvent } from '../../src/index.ts'
import { createDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { codeOf, PREVIOUS, type Release } from '../support/released-code.ts'
import { advance } from '../support/tables.ts'

type Tx = pg.PoolClient

const HOUR_MS = 3_600_000
const ACT = { actor: 'ann', reason: 'checked' }
const JOB = { scope: 'shop', key: 'a', payload: 1 }
const numbers = (length: number) => Array.from({ length }, (_, n) => n + 1)
const note = async (tx: Tx, what: unknown) => void (await tx.query('insert into notes values ($1)', [String(what)]))
const noting = (op: LiveOp<Tx>, what: string | number) => op.transaction(`note-${what}`, ({ tx }) => note(tx, what))

let release: Release
beforeAll(async () => {
  release = await codeOf(PREVIOUS)
})

/** A database that the old release has migrated. */
async function deployment() {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 20 })
  const store = postgres(pool)
  const old = release.createOnce({ store: release.postgres(pool), quiet: true })
  const today = createOnce({ store, quiet: true })
  onTestFinished(async () => {
    await Promise.all([old.stop(), today.stop()])
    await pool.end()
    await database.drop()
  })
  await old.migrate()
  await pool.query('create table notes (what text, seq serial)')
  const column = async (sql: string) => (await pool.query({ text: sql, rowMode: 'array' })).rows.flat()
  return { pool, store, old, today, notes: () => column('select what from notes order by seq') }
}

async function migrated() {
  const made = await deployment()
  await made.today.migrate()
  return made
}

/** Runs a worker until no job of its kind is due. */
async function work(once: LiveOnce<Tx>, kind: Parameters<LiveOnce<Tx>['worker']>[0]['kinds'][number]) {
  const events: WorkerEvent[] = []
  const worker = once.worker({ kinds: [kind], onEvent: (event) => void events.push(event) })
  await worker.start()
  await worker.drain()
  await worker.stop()
  return events
}

async function listening(once: LiveOnce<Tx>) {
  const listeners = await once.listen({
    notes: {
      topics: ['counted'],
      pollMs: 50,
      backoff: { minMs: HOUR_MS, maxMs: HOUR_MS },
      async handle({ tx, message }) {
        await note(tx, message.body)
      },
    },
  })
  onTestFinished(() => listeners.stop())
  return listeners
}

const send = (once: LiveOnce<Tx>, n: number) =>
  once.transaction({ scope: 'events', key: `${n}`, payload: null }, async ({ outbox }) => {
    await outbox.add({ topic: 'counted', orderingKey: 'k', payload: n })
  })

test('its worker and listener keep working through the migration, and it starts again after a rollback', async () => {
  const { pool, old, today, notes } = await deployment()
  const kind = old.define('note', { handler: (op, n: number) => noting(op, `job-${n}`) })
  const worker = old.worker({ kinds: [kind] })
  onTestFinished(() => worker.stop())
  await worker.start()
  await listening(old)
  let count = 0
  const load = async () => {
    count += 1
    await Promise.all([send(old, count), kind.start({ ...JOB, key: `${count}`, payload: count })])
  }
  while (count < 30) await load()
  let isMigrated = false
  const migration = today.migrate().finally(() => (isMigrated = true))
  for (let after = 0; after < 30; after += Number(isMigrated)) await load()
  await migration
  await eventually('all is done', async () => (await notes()).length >= 2 * count)
  const all: string[] = await notes()
  expect(all.filter((one) => !one.startsWith('job'))).toEqual(numbers(count).map(String))
  expect(all.filter((one) => one.startsWith('job')).sort()).toEqual(
    numbers(count)
      .map((n) => `job-${n}`)
      .sort(),
  )
  const restarted = release.createOnce({ store: release.postgres(pool), quiet: true })
  expect((await restarted.migrate()).steps).toEqual([])
  await restarted.check()
  expect(await today.migrate()).not.toHaveProperty('functions')
})

test("its listeners read a body that today's relay has shared, and today's start leaves their subscriptions alone", async () => {
  const { pool, old, today } = await migrated()
  const [body, got] = ['x'.repeat(SHARED_BYTES_MIN), [] as unknown[]]
  async function workOff(once: LiveOnce<Tx>, names: readonly string[], topic = 'large') {
    const handle = ({ message }: { message: { body: unknown } }) => void got.push(message.body)
    const listeners = await once.listen(Object.fromEntries(names.map((name) => [name, { topics: [topic], handle }])))
    await listeners.drain()
    await listeners.stop()
  }
  await workOff(today, ['mail', 'stock'])
  await today.transaction({ scope: 'events', key: 'large', payload: null }, async ({ outbox }) => {
    await outbox.add({ topic: 'large', payload: body })
  })
  await workOff(today, ['relay'], 'other')
  expect((await pool.query('select from effectively_once.inbox_body')).rowCount).toBe(1)
  await workOff(old, ['mail', 'stock'])
  expect(got).toEqual([body, body])

  const stored = async () => (await pool.query(`select * from effectively_once.progress where name = 'listeners'`)).rows
  const before = await stored()
  await workOff(today, ['mail', 'stock'])
  expect([before.length, await stored()]).toEqual([1, before])
})

test('its worker obeys a pause', async () => {
  const { old, today, notes } = await migrated()
  const kind = old.define('note', { handler: (op, n: number) => noting(op, n) })
  await today.admin.pause({ kind: 'note' }, ACT)
  await kind.start(JOB)
  await work(old, kind)
  expect(await notes()).toEqual([])
  await today.admin.resume({ kind: 'note' }, ACT)
  await work(old, kind)
  expect(await notes()).toEqual(['1'])
})

test('it runs each job once that a dead worker had prefetched', async () => {
  const { pool, store, old, notes } = await migrated()
  const kind = old.define('note', { claimsMax: 2, handler: (op, n: number) => noting(op, n) })
  for (const n of numbers(9)) await kind.start({ ...JOB, key: `${n}`, payload: n })
  const kinds = [{ kind: 'note', version: 1, leaseMs: HOUR_MS, claimsMax: 2, mayPrefetch: true }]
  expect((await store.jobs.claimDue(kinds, 1, { prefetch: 8, sparesLast: false })).prefetched).toHaveLength(8)
  expect(await work(old, kind)).toEqual([])
  await advance(pool, HOUR_MS)
  await work(old, kind)
  expect((await notes()).map(Number).sort((a, b) => a - b)).toEqual(numbers(9))
})

test("after a rollback it lists what today's code has listed, and finishes a reversal that is in doubt", async () => {
  const { pool, old, today } = await migrated()
  const facts = { amount: 4200, currency: 'EUR' }
  const payment = { request: null, delivery: 'keyed', provider: 'stripeV1', patienceMs: 0 } as const
  const charge = (op: LiveOp<Tx>, result: unknown) =>
    op.effect('charge', { ...payment, facts: { ...facts, direction: 'in' }, call: () => result })
  const keys: string[] = []
  const reverse = (op: LiveOp<Tx>) =>
    op.effect('reverse', {
      ...payment,
      facts: { ...facts, direction: 'reversal' },
      call: (_, { idempotencyKey }) => (keys.push(idempotencyKey) === 1 ? new Response(null, { status: 504 }) : null),
    })
  const handlers: Record<string, (op: LiveOp<Tx>) => unknown> = {
    rejected: (op) => charge(op, { id: 'ch_1' }).then(() => rejected('sold out')),
    open: (op) => charge(op, { id: 'pi_1', status: 'requires_action' }).then(() => noting(op, 'booked')),
    unkeyed: (op) => charge(op, new Response(null, { status: 504 })),
    reversal: reverse,
  }
  for (const [key, handler] of Object.entries(handlers)) {
    await today
      .define(key, { handler })
      .run({ ...JOB, key })
      .catch(() => {})
  }
  await advance(pool, HOUR_MS)

  await work(old, old.define('reversal', { handler: reverse }))
  expect(keys).toEqual([keys[0], keys[0]])
  expect(await old.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })).toMatchObject([
    { kind: 'unkeyed', state: 'unknown' },
  ])
  const entries = await old.admin.unaccounted()
  expect(entries.map(({ kind }) => String(kind)).sort()).toEqual(['open', 'rejected'])
  for (const { providerKey } of entries) await old.admin.accountFor({ providerKey }, ACT)
  expect(await today.admin.unaccounted()).toEqual([])
})
