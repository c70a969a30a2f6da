/** The real code of 45c9c98 on one database with today's, as CHANGELOG.md describes it. */
import pg from 'pg'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, found, type Once, type Op, rejected, unprocessable, type WorkerEvent } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { inRequest, running, startSdk, tracedOnce } from '../adapters/otel/sdk.ts'
import { purger } from '../admin/rounds.ts'
import { createDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { sampleNow } from '../support/process-rows.ts'
import { codeOf, type Release } from '../support/released-code.ts'
import { advance } from '../support/tables.ts'

type Tx = pg.PoolClient

const ACT = { actor: 'ann', reason: 'corrected' }
const HOUR_MS = 3_600_000
const JOB = { scope: 'shop', key: 'a', payload: 1 }
const numbers = (length: number) => Array.from({ length }, (_, n) => n + 1)
const note = async (tx: Tx, what: unknown) => void (await tx.query('insert into notes values ($1)', [String(what)]))
const noting = (op: Op<Tx>, what: string | number) => op.transaction(`note-${what}`, ({ tx }) => note(tx, what))

let release: Release
beforeAll(async () => {
  release = await codeOf('45c9c98')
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
  expect(await old.migrate()).toMatchObject({ after: 23 })
  await pool.query('create table notes (what text, seq serial)')
  const column = async (sql: string) => (await pool.query({ text: sql, rowMode: 'array' })).rows.flat()
  return { pool, store, old, today, column, notes: () => column('select what from notes order by seq') }
}

async function migrated() {
  const made = await deployment()
  await made.today.migrate()
  return made
}

/** Runs a worker until no job of its kind is due. */
async function work(once: Once<Tx>, kind: Parameters<Once<Tx>['worker']>[0]['kinds'][number]) {
  const events: WorkerEvent[] = []
  const worker = once.worker({ kinds: [kind], onEvent: (event) => void events.push(event) })
  await worker.start()
  await worker.drain()
  await worker.stop()
  return events
}

async function listening(once: Once<Tx>, fail: (n: unknown) => void = () => {}) {
  const listeners = await once.listen({
    notes: {
      topics: ['counted'],
      pollMs: 50,
      backoff: { minMs: HOUR_MS, maxMs: HOUR_MS },
      async handle({ tx, message }) {
        fail(message.body)
        await note(tx, message.body)
      },
    },
  })
  onTestFinished(() => listeners.stop())
  return listeners
}

const send = (once: Once<Tx>, n: number | bigint) =>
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
  await restarted.migrate()
  await restarted.check()
})

test('it takes no new step of a job that is cancelled in its hands, and leaves the refund to today’s worker', async () => {
  const { pool, old, today, notes } = await migrated()
  const kind = today.define('book', {
    async handler(op, _n: number) {
      await noting(op, 'charge')
      op.onRejected('refund', () => noting(op, 'refund'))
      await noting(op, 'seat')
    },
  })
  const answers: string[] = []
  const oldKind = old.define('book', {
    async handler(op, _n: number) {
      await noting(op, 'charge')
      answers.push(await kind.cancel(JOB))
      await noting(op, 'seat')
    },
  })
  await oldKind.start(JOB)
  expect(await work(old, oldKind)).toMatchObject([{ event: 'leaseLost' }])
  await advance(pool, HOUR_MS)
  await work(old, oldKind)
  await expect(oldKind.run(JOB)).rejects.toMatchObject({ code: 'STEP_CHANGED' })
  expect(answers).toEqual(['cancelling'])
  await work(today, kind)
  expect(await notes()).toEqual(['charge', 'refund'])
  expect(await oldKind.run(JOB)).toMatchObject({ state: 'rejected', rejection: { code: 'CANCELLED' } })
})

test('it neither continues a half-done compensation nor ends it for a newer job or an operator', async () => {
  const { pool, old, today, notes } = await migrated()
  let isRefundDown = true
  const kind = today.define('book', {
    backoff: { minMs: HOUR_MS / 2, maxMs: HOUR_MS / 2 },
    async handler(op, _n: number) {
      await noting(op, 'charge')
      op.onRejected('refund', () => (isRefundDown ? Promise.reject(new Error('down')) : noting(op, 'refund')))
      return rejected({ code: 'SOLD_OUT' })
    },
  })
  const started: number[] = []
  const oldKind = old.define('book', { handler: (_op, n: number) => void started.push(n) })
  await kind.start(JOB, { whenExists: 'latest' })
  await work(today, kind)
  await advance(pool, HOUR_MS)
  expect(await work(old, oldKind)).toContainEqual(expect.objectContaining({ reason: 'SECRET_MISSING' }))
  await oldKind.start({ ...JOB, payload: 2 }, { whenExists: 'latest' })
  await eventually('the newer job has run', () => work(old, oldKind).then(() => started.length > 0))
  expect(started).toEqual([2])
  expect(await old.admin.resolve({ scope: JOB.scope, key: JOB.key }, found('sold'), ACT)).toBe('decided')
  isRefundDown = false
  await advance(pool, HOUR_MS)
  await work(today, kind)
  expect(await notes()).toEqual(['charge', 'refund'])
})

test('it runs each job once that a dead worker had prefetched', async () => {
  const { pool, store, old, notes } = await migrated()
  const kind = old.define('note', { claimsMax: 2, handler: (op, n: number) => noting(op, n) })
  for (const n of numbers(9)) await kind.start({ ...JOB, key: `${n}`, payload: n })
  const kinds = [{ kind: 'note', version: 1, leaseMs: HOUR_MS, claimsMax: 2, mayAhead: true }]
  expect((await store.jobs.claimDue(kinds, 1, { ahead: 8, sparesLast: false })).ahead).toHaveLength(8)
  expect(await work(old, kind)).toEqual([])
  await advance(pool, HOUR_MS)
  await work(old, kind)
  expect((await notes()).map(Number).sort((a, b) => a - b)).toEqual(numbers(9))
})

test.each([
  ['is mended', [1, 2, 3, 4, 5]],
  ['is redriven', [2, 3, 4, 5, 1]],
  ['is discarded', [2, 3, 4, 5]],
])('its listener applies sleeping events in order, after the one before them %s', async (fate, expected) => {
  const { pool, old, today, column, notes } = await migrated()
  const sleeping = () => column(`select id from effectively_once.inbox_waiting where due_at <= 'epoch'`)
  const failing = await listening(today, () => {
    throw new Error('not yet')
  })
  for (const n of numbers(5)) await send(today, n)
  await eventually('events sleep', async () => (await sleeping()).length === 4)
  await failing.stop()
  await advance(pool, 2 * HOUR_MS)
  let isMended = fate === 'is mended'
  await listening(old, (n) => {
    if (n === 1 && !isMended) throw unprocessable('not yet')
  })
  await eventually('the last event is applied', async () => (await notes()).includes('5'))
  isMended = true
  const inbox = (await old.admin.quarantined()).inbox.map(({ id }) => id)
  if (fate === 'is redriven') await old.admin.redriveMessages({ inbox }, ACT)
  if (fate === 'is discarded') await old.admin.discardMessages({ inbox }, ACT)
  await eventually('no event waits', async () => (await column('table effectively_once.inbox_waiting')).length === 0)
  expect(await notes()).toEqual(expected.map(String))
  expect((await today.admin.quarantined()).inbox).toEqual([])
})

const ENCRYPTION = { current: 'k1', keys: { k1: Buffer.alloc(32, 7) } }

test.for([{}, { encryption: ENCRYPTION }])(
  'a trace makes no job or message another one for either release (%#)',
  async (options) => {
    const { pool, store, column, notes } = await migrated()
    startSdk()
    const today = tracedOnce(store, options)
    const old = release.createOnce({ store: release.postgres(pool), quiet: true, ...options })
    const broker = memoryBroker()
    const ends: string[] = []
    for (const [name, first, second] of [
      ['old', today, old],
      ['today', old, today],
    ] as const) {
      const kinds = [first, second].map((once) =>
        once.define(name, { handler: (op, _n: number) => noting(op, `${name}-job`) }),
      )
      const job = { ...JOB, key: name }
      const message = { id: crypto.randomUUID(), topic: name, payload: 1 }
      broker.queue(name, { topics: [name] })
      const parts = (once: Once<Tx>) => [
        once.relay({ broker, pollMs: 50 }),
        once.consumer({
          name,
          source: broker.source(name),
          handle: ({ tx }) => note(tx, `${name}-message`),
          onEvent: ({ event }) => void (/applied|duplicate|quarantined/.test(event) && ends.push(event)),
        }),
      ]
      // The release that has not stored them runs them. Then the other one gets the repeats.
      for (const [turn, writer, reader] of [
        [0, first, second],
        [1, second, first],
        [0, first, first],
      ] as const) {
        const seen = ends.length
        await inRequest(async () => {
          expect(await kinds[turn]?.start(job)).toBe(seen % 3 === 0 ? 'started' : 'exists')
          await writer.transaction({ scope: name, key: `${seen}`, payload: null }, ({ outbox }) => outbox.add(message))
        })
        await work(reader, kinds[reader === first ? 0 : 1] as (typeof kinds)[number])
        const started = await Promise.all(parts(reader).map(running))
        await eventually('the message has ended', () => ends.length > seen)
        for (const part of started) await part.stop()
      }
    }
    expect(await column(`select kind from effectively_once.operation where trace is not null`)).toEqual(['old'])
    expect(ends.join(' ')).toBe('applied duplicate duplicate applied duplicate duplicate')
    expect(await notes()).toEqual(['old-job', 'old-message', 'today-job', 'today-message'])
  },
)

test('today’s purge and rows of processes leave its waiting work, its commands and its own purge alone', async () => {
  const { pool, store, old, column, notes } = await migrated()
  const { once: today, round, removed, add } = purger(store)
  const kind = old.define('note', { handler: (op, n: number) => noting(op, `job-${n}`) })
  await kind.start(JOB)
  await send(old, 1)
  await add(2)
  await advance(pool, HOUR_MS / 2)
  await running(today.worker({ kinds: [today.define('other', { handler() {} })] }))
  await Promise.all([round(), sampleNow(today)])
  expect([removed, await column('select count(*)::int from effectively_once.process')]).toEqual([{ records: 2 }, [1]])
  await old.check()
  await old.admin.purge()
  expect((await old.admin.standstills()).standstills.map(({ of }) => of).sort()).toEqual(['operations', 'outbox'])
  await work(old, kind)
  await listening(old)
  await eventually('the event is applied', async () => (await notes()).length === 2)
  expect(await notes()).toEqual(['job-1', '1'])
})

test('it refuses a job with a long integer instead of rounding it, and its listener gets such an event exactly', async () => {
  const { pool, old, today, notes } = await migrated()
  const id = 2n ** 53n + 1n
  const handler = (op: Op<Tx>, payload: { id: bigint }) => noting(op, `job-${payload.id}`)
  const [oldKind, kind] = [old.define('note', { handler }), today.define('note', { handler })]
  await kind.start({ ...JOB, payload: { id } })
  expect(await work(old, oldKind)).toContainEqual(expect.objectContaining({ reason: 'RESULT_UNAVAILABLE' }))
  expect(await notes()).toEqual([])
  await advance(pool, HOUR_MS)
  await work(today, kind)
  await listening(old)
  await send(today, id)
  await eventually('the event is applied', async () => (await notes()).length === 2)
  expect(await notes()).toEqual([`job-${id}`, `${id}`])
})
