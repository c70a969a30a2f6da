/** Works that do not wait for their statements, or not at once, and the error of one that fails. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { ConsumerEvent, LiveWorkContext } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { afterOldestPg } from '../../support/pg-release.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase, POOLS } from '../../support/scenes/orders-database.ts'
import { settled } from '../../support/settled.ts'

let db: OrdersDatabase

beforeAll(async () => {
  db = await openOrdersDatabase()
})

afterAll(() => db.close())

const scope = ['acme', 'orders.create']
type Work = (context: Pick<LiveWorkContext<pg.PoolClient>, 'tx' | 'now'>, ref: string) => unknown

const PLAIN = "insert into orders (ref) values ('plain')"

/** Answers that are not awaited, each with the moment in which it came. */
let unawaited: { readonly answer: Promise<unknown>; readonly came: Promise<void> }[] = []
function forget(answer: Promise<unknown>): Promise<void> {
  const came = settled(answer)
  unawaited.push({ answer, came })
  return came
}

/** Collects unhandled rejections until it is asked for them; by then every unawaited answer has come. */
function watch(): () => Promise<{ readonly unhandled: unknown[]; readonly refused: number }> {
  const unhandled: unknown[] = []
  const note = (error: unknown) => unhandled.push(error)
  process.on('unhandledRejection', note)
  unawaited = []
  return async () => {
    await Promise.all(unawaited.map(({ came }) => came))
    process.off('unhandledRejection', note)
    const ended = await Promise.allSettled(unawaited.map(({ answer }) => answer))
    return { unhandled, refused: ended.filter(({ status }) => status === 'rejected').length }
  }
}

/** Works that are right, each with an answer that is not awaited while it is refused. */
const WORKS: readonly (readonly [name: string, work: Work])[] = [
  ['a first statement', ({ tx }, ref) => void forget(insertOrder(tx, ref))],
  ['a first statement without values', ({ tx }) => void forget(tx.query(PLAIN))],
  [
    'a statement sent with the first',
    async ({ tx }, ref) => {
      void forget(insertOrder(tx, ref))
      void forget(tx.query(PLAIN))
    },
  ],
  ['the time', (context) => void forget(context.now())],
  [
    'a statement that is waited for later',
    async ({ tx }, ref) => {
      const inserted = insertOrder(tx, ref)
      await forget(inserted)
      await inserted
    },
  ],
]

describe.each(POOLS)('%s pool', (pool, config) => {
  test.each(WORKS)('I4: %s, left unawaited, does not crash the process in a repeat', async (name, work) => {
    const seen = watch()
    const once = db.once(config)
    const ref = `${pool} ${name}`
    const options = { scope: () => scope, operation: 'POST /orders', gate: 'first-statement' } as const
    const route = idempotency(once, options, async (_, context) => {
      await work(context, ref)
      return new Response('done')
    })
    const headers = { 'idempotency-key': randomUUID() }
    const isReplayed = async () =>
      (await route(new Request('http://127.0.0.1/', { method: 'POST', headers }))).headers.has('idempotent-replayed')
    expect([await isReplayed(), await isReplayed()]).toEqual([false, true])
    const { unhandled, refused } = await seen()
    expect(unhandled).toEqual([])
    // Half of them are the repeat's.
    expect(refused).toBe(unawaited.length / 2)
  })

  test('I9: calls that a handler does not await do not crash the process when its message comes again', async () => {
    const seen = watch()
    const broker = memoryBroker()
    broker.queue('orders', { topics: ['#'] })
    const reported: ConsumerEvent['event'][] = []
    const consumer = db.once(config).consumer({
      name: `forgets-${pool}`,
      source: broker.source('orders'),
      concurrency: 1,
      eager: false,
      handle: ({ tx, message, now, ifNewer }) => {
        void forget(insertOrder(tx, message.id))
        void forget(now())
        void forget(ifNewer(message.id, 1))
      },
      onEvent: ({ event }) => reported.push(event),
    })
    await consumer.start()
    const publisher = broker.openPublisher({ publishTimeoutMs: 5_000 })
    const id = `message ${pool}`
    const message = { id, topic: 'a', orderingKey: null, payload: '1', contentType: 'application/json', headers: {} }
    for (const kind of ['applied', 'duplicate'] as const) {
      publisher.publish({ ...message, createdAtMs: 0 }, () => {})
      await eventually(`it is reported as ${kind}`, () => reported.includes(kind))
    }
    await consumer.stop()
    expect(await db.count(id)).toBe(1)
    const { unhandled, refused } = await seen()
    expect(unhandled).toEqual([])
    expect(refused).toBe(unawaited.length / 2)
  })

  type Case = [name: string, before: string[], text: string, values: number[] | undefined]
  test.each<Case>([
    ['the first, with values', [], 'insert into missing values ($1)', [1]],
    ...afterOldestPg<Case>(
      ['the first, without values', [], 'insert into missing values (1)', undefined],
      ['a later one', ['select 1'], 'insert into missing values ($1)', [1]],
    ),
  ])('the stack of a statement that fails leads to the work: %s', async (_name, before, text, values) => {
    async function placeOrder(tx: pg.PoolClient): Promise<void> {
      await tx.query(text, values)
    }
    const failed = db.once(config).transaction({ scope, key: 'stack', payload: null }, async ({ tx }) => {
      for (const statement of before) await tx.query(statement)
      await placeOrder(tx)
    })
    await expect(failed).rejects.toMatchObject({ code: '42P01' })
    await expect(failed).rejects.toHaveProperty('stack', expect.stringMatching(/at (async )?placeOrder/))
  })
})
