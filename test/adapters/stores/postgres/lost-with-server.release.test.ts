/** A fail-over to a standby that lagged: it has the leases of a running process, but not all that the process has stored under them. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Broker } from '../../../../src/contracts/broker/contract.ts'
import { createOnce } from '../../../../src/index.ts'
import { withOverrides } from '../../../../src/shared/with-overrides.ts'
import { eventually } from '../../../support/eventually.ts'
import { sink } from '../../../support/scenes/relay.ts'
import { movingAddress } from '../../../support/services/moving-address.ts'
import { startStandby } from '../../../support/services/standby.ts'
import { startChosenPostgres } from '../../../support/services/versions.ts'

const JOB = { scope: 'shop', key: 'order', payload: null }

function open(url: string) {
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {})
  const once = createOnce({ store: postgres(pool), onEvent: () => {} })
  onTestFinished(() => once.close().then(() => pool.end()))
  return { once, rows: async (text: string) => (await pool.query(text)).rows }
}

async function openScene() {
  const primary = await startChosenPostgres({
    forgetful: true,
    settings: { wal_level: 'replica', max_wal_senders: '4' },
  })
  onTestFinished(() => primary.stop())
  const standby = await startStandby(primary)
  onTestFinished(() => standby.stop())
  const address = await movingAddress(primary)
  onTestFinished(() => address.close())
  const { once, rows } = open(address.through(primary.url))
  await once.migrate()
  await rows('create table seats (id uuid default gen_random_uuid())')
  const promoted = open(standby.url)
  const failOver = async (meanwhile?: () => Promise<unknown>) => {
    await standby.promote()
    await meanwhile?.()
    address.moveTo(standby)
    address.reset()
  }
  const ended = async () => {
    const text = `select state::text, reason from effectively_once.operation where state <> 'processing'`
    await eventually('the job has ended', async () => (await promoted.rows(text).catch(() => [])).length > 0)
    return { ...(await promoted.rows(text))[0], seats: (await promoted.rows('select from seats')).length }
  }
  return { once, url: address.through(primary.url), promoted, lag: () => standby.lag(), failOver, ended }
}

test('I7, I8: a relay neither deletes nor skips the rows that get the numbers of lost ones', async () => {
  const { once, promoted, lag, failOver } = await openScene()
  const add = (writer: typeof once, key: string, count: number) =>
    writer.transaction({ ...JOB, key }, async ({ outbox }) => {
      for (let n = 0; n < count; n++) await outbox.add({ topic: 'order', orderingKey: key, payload: `${key} ${n}` })
    })
  const { broker, bodies } = await sink()
  let confirms: (() => void)[] | undefined
  const slow: Broker = withOverrides<Broker>(broker, {
    openPublisher(options) {
      const publisher = broker.openPublisher(options)
      return withOverrides(publisher, {
        publish: (message, settled) =>
          publisher.publish(message, (result) => (confirms ? confirms.push(() => settled(result)) : settled(result))),
      })
    },
  })
  const relay = once.relay({ broker: slow, strictOrder: false, leaseMs: 300_000, publishTimeoutMs: 60_000, pollMs: 50 })
  await relay.start()
  await add(once, 'first', 1)
  await relay.drain()
  await lag()
  confirms = []
  await add(once, 'lost', 50)
  await eventually('the lost rows are in flight', () => confirms?.length === 50)
  await failOver(() => add(promoted.once, 'new', 100))
  const isNew = (body: string) => body.includes('new')
  await eventually('a new row is published', () => bodies().some(isNew))
  const held = confirms
  confirms = undefined
  for (const confirm of held) confirm()
  await relay.drain()
  expect([...new Set(bodies().filter(isNew))]).toEqual(Array.from({ length: 100 }, (_, n) => `"new ${n}"`))
})

test('a listener does not apply an event that the relay read before its commit was lost', async () => {
  const { once, url, promoted, lag, failOver } = await openScene()
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {})
  const store = postgres(pool)
  let moved: Promise<void> | undefined
  const inbox = withOverrides(store.inbox, {
    async wait(rows, lease) {
      await (moved ??= failOver())
      // The first tries meet the connections that were reset.
      await eventually('the new server answers', () => pool.query('select').then(Boolean, () => false))
      return await store.inbox.wait(rows, lease)
    },
  })
  const shop = createOnce({ store: withOverrides(store, { inbox }), quiet: true })
  onTestFinished(() => shop.close().then(() => pool.end()))
  const sold: unknown[] = []
  const listeners = await shop.listen({ sales: { topics: ['paid'], handle: ({ message }) => sold.push(message.body) } })
  const pay = (writer: typeof once, key: string) =>
    writer.transaction({ ...JOB, key }, ({ outbox }) => outbox.add({ topic: 'paid', payload: key }))
  await listeners.drain()
  await lag()
  await pay(once, 'lost')
  await eventually('the relay has read the event', () => moved !== undefined)
  await moved
  await pay(promoted.once, 'new')
  await eventually('a sale', () => sold.includes('new'), 60_000)
  await listeners.drain()
  expect(sold).toEqual(['new'])
})

test.for([
  { lost: 'nothing', delivery: 'at-most-once', books: 1 },
  { lost: 'a transaction', delivery: 'at-least-once', books: 2 },
  { lost: 'a transaction', delivery: 'at-most-once', books: 2 },
  { lost: 'the intent', delivery: 'at-most-once', books: 1 },
  { lost: 'the claim', delivery: 'at-most-once', books: 2 },
  { lost: 'the lease', delivery: 'at-most-once', books: 2 },
] as const)('a job that loses $lost during a call ($delivery) ends with its row and one call', async (given) => {
  const { once, promoted, lag, failOver, ended } = await openScene()
  const seen = { books: 0, calls: 0 }
  const lagIf = (...lost: string[]) => (seen.calls === 0 && lost.includes(given.lost) ? lag() : undefined)
  const endLease = () => promoted.rows('update effectively_once.operation set lease_until = now()')
  const sale = once.define('sale', {
    failuresMax: 1,
    async handler(op) {
      await lagIf('a transaction', 'the lease')
      await op.transaction('book', async ({ tx }) => {
        seen.books += 1
        await tx.query('insert into seats default values')
      })
      const request = await op.memo('reference', () => crypto.randomUUID())
      await lagIf('the intent')
      const call = async () => {
        await lagIf('nothing')
        if (++seen.calls === 1) await failOver(given.lost === 'the lease' ? endLease : undefined)
        return 'paid'
      }
      return await op.effect('charge', { request, call, delivery: given.delivery })
    },
  })
  await sale.start(JOB)
  await lagIf('the claim')
  // With a free slot, the worker could take the unclaimed job before its call is stored again.
  await once.worker({ kinds: [sale], concurrency: 1 }).start()
  expect({ ...(await ended()), ...seen }).toMatchObject({ state: 'succeeded', seats: 1, calls: 1, books: given.books })
})

test('a lost transaction runs again although the call after it has moved money', async () => {
  const { once, lag, failOver, ended } = await openScene()
  let calls = 0
  const sale = once.define('sale', {
    failuresMax: 1,
    async handler(op) {
      if (calls === 0) await lag()
      await op.transaction('book', async ({ tx }) => void (await tx.query('insert into seats default values')))
      const call = async () => void (++calls === 1 && (await failOver()))
      const facts = { amount: 4200, currency: 'EUR', direction: 'in' } as const
      await op.effect('charge', { request: null, call, delivery: 'at-most-once', facts })
    },
  })
  await once.work()
  await sale.start(JOB)
  expect({ ...(await ended()), calls }).toMatchObject({ state: 'succeeded', seats: 1, calls: 1 })
})

test('a lost transaction that then fails and is refunded does not run a third time', async () => {
  const { once, promoted, lag, failOver } = await openScene()
  const seen = { books: 0, calls: 0, refunds: 0 }
  const run = () =>
    once.run(
      JOB,
      async (op) => {
        if (seen.calls === 0) await lag()
        const isBooked = await op
          .transaction('book', async ({ tx }) => {
            if (++seen.books === 2) throw new Error('sold out')
            await tx.query('insert into seats default values')
            return true
          })
          .catch(() => false)
        const call = async () => void (++seen.calls === 1 && (await failOver()))
        await op.effect('charge', { request: null, call, delivery: 'at-most-once' })
        if (isBooked) return 'booked'
        const refundsBefore = seen.refunds
        await op.effect('refund', { request: null, call: () => ++seen.refunds, delivery: 'at-most-once' })
        if (refundsBefore === 0) throw new Error('stands for a crash')
        return 'refunded'
      },
      { unordered: true },
    )
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await expect(run()).rejects.toThrow('stands for a crash')
  expect([(await run()).value, seen]).toEqual(['refunded', { books: 2, calls: 1, refunds: 1 }])
  expect(await promoted.rows('select from seats')).toEqual([])
})

test.for(['transaction', 'call', 'outcome'] as const)('the next %s does not build on a lost step', async (next) => {
  const { once, lag, failOver, ended } = await openScene()
  const seen: string[] = []
  let attempts = 0
  const sale = once.define('sale', {
    failuresMax: 1,
    async handler(op) {
      if (++attempts === 1) await lag()
      const id = await op.transaction('book', async ({ tx }) =>
        String((await tx.query('insert into seats default values returning id')).rows[0]?.id),
      )
      if (attempts === 1) await failOver()
      if (next === 'transaction')
        await op.transaction('copy', async ({ tx }) => void (await tx.query('insert into seats values ($1)', [id])))
      if (next === 'call')
        await op.effect('charge', { request: id, call: async () => seen.push(id), delivery: 'at-most-once' })
    },
  })
  await once.work()
  await sale.start(JOB)
  expect(await ended()).toMatchObject({ state: 'succeeded', seats: next === 'transaction' ? 2 : 1 })
  expect([attempts, seen.length]).toEqual([2, next === 'call' ? 1 : 0])
})

test('a job waits for a person if its lost transaction now gives another request for a call that was made', async () => {
  const { once, lag, failOver, ended } = await openScene()
  let calls = 0
  const sale = once.define('sale', {
    failuresMax: 1,
    async handler(op) {
      if (calls === 0) await lag()
      const request = await op.transaction('book', async ({ tx }) =>
        String((await tx.query('insert into seats default values returning id')).rows[0]?.id),
      )
      const call = async () => void (++calls === 1 && (await failOver()))
      await op.effect('charge', { request, call, delivery: 'at-most-once' })
    },
  })
  await once.work()
  await sale.start(JOB)
  expect({ ...(await ended()), calls }).toMatchObject({ state: 'parked', reason: 'STEP_CHANGED', calls: 1 })
})

test('a chunk does not continue from a lost position, even if the new server has come to its number', async () => {
  const { once, promoted, lag, failOver } = await openScene()
  const stream = { scope: 'shop', name: 'import' }
  await lag()
  await once.chunk<number>(stream, () => 100)
  let hasRead = false
  const failingOver = eventually('the position is read', () => hasRead).then(() =>
    failOver(() => promoted.once.chunk<number>(stream, () => 10)),
  )
  const { position } = await once.chunk<number>(stream, async ({ tx, position: from = 0 }) => {
    hasRead = true
    await failingOver
    await tx.query('select')
    return from + 1
  })
  expect(position).toBe(11)
})

test('the caller of once.run gets a retryable error, and its retry makes no second call', async () => {
  const { once, promoted, lag, failOver } = await openScene()
  let calls = 0
  const run = () =>
    once.run(JOB, async (op) => {
      if (calls === 0) await lag()
      await op.transaction('book', async ({ tx }) => void (await tx.query('insert into seats default values')))
      const call = async () => void (++calls === 1 && (await failOver()))
      await op.effect('charge', { request: 1, call, delivery: 'at-most-once' })
    })
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST', retryable: true })
  await run()
  expect([calls, (await promoted.rows('select from seats')).length]).toEqual([1, 1])
})
