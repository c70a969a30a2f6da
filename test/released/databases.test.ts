/**
 * Whole databases as the builds of earlier releases wrote them: each is loaded into the tables of its release, migrated,
 * and used by today's code. The newest data/write.mjs has the names and values used here.
 */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency, operationStatus, webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { createLedger, transfer } from '../../src/adapters/ledger/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { runMigrations } from '../../src/adapters/stores/postgres/schema/migrate.ts'
import { shippedMigrations } from '../../src/adapters/stores/postgres/schema/schema.ts'
import { custom, stripe } from '../../src/adapters/webhooks/index.ts'
import { createOnce, found, type Once, type Op, type ReceivedMessage, type SchedulerEvent } from '../../src/index.ts'
import { memory, memoryBroker } from '../../tools/testing/index.ts'
import { createDatabase, type Database } from '../support/database.ts'

type Tx = pg.PoolClient
type Broker = ReturnType<typeof memoryBroker>

const ACT = { actor: 'ann', reason: 'corrected' }
const PAID = { number: 17, charge: { id: 'ch_1' }, cents: 4200 }
const scope = () => 'shop'
const keys = (byte: number) => ({ current: 'a', keys: { a: new Uint8Array(32).fill(byte) } })
const operation = <Payload = null>(key: string, payload = null as Payload) => ({
  scope: ['shop', key],
  key: `key of ${key}`,
  payload,
})
const again = (): never => {
  throw new Error('it was done again')
}
const post = (path: string, key: string) =>
  new Request(`http://shop.test${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': `"${key}"` },
    body: '{"cents":4200}',
  })

describe.each([
  { commit: '5e9edd9', newestFile: 11 },
  { commit: '45c9c98', newestFile: 23 },
  { commit: '2c29a7c', newestFile: 35 },
])('the database of $commit', ({ commit, newestFile }) => {
  const rows = readFileSync(`test/released/${commit}/data/rows.sql`, 'utf8')
  const isFirstRelease = commit === '5e9edd9'
  let database: Database
  let pool: pg.Pool
  let once: Once<Tx>
  let sealed: Once<Tx>

  beforeAll(async () => {
    database = await createDatabase()
    pool = new pg.Pool({ connectionString: database.url })
    const files = (await shippedMigrations()).filter(({ version }) => version <= newestFile)
    await runMigrations(pool, files)
    // The rows replace those of the table `migration`, so `migrate` compares today's files with the released checksums.
    await pool.query(`
      set local session_replication_role = replica;
      truncate effectively_once.migration, effectively_once.outbox_lane${isFirstRelease ? '' : ', effectively_once.secret'};
      create function pg_temp.at(ms bigint) returns timestamptz return now() + (ms - 600000) * interval '1 millisecond';
      ${rows}`)
    once = createOnce({ store: postgres(pool), quiet: true })
    sealed = createOnce({ store: postgres(pool), encryption: keys(1), secrets: keys(2), quiet: true })
    expect(await once.migrate()).toMatchObject({ before: newestFile })
  })
  afterAll(async () => {
    await Promise.all([once.stop(), sealed.stop()])
    await pool.end()
    await database.drop()
  })

  test('an outcome is replayed', async () => {
    const outcome = await once.transaction(operation('order', { cents: 4200 }), again)
    expect(outcome).toMatchObject({ replayed: true, value: { orderId: 7 } })
  })

  test('a response is replayed, and the reference in it still finds the operation', async () => {
    const route = idempotency(once, { scope, operation: 'POST /orders', statusPath: '/operations' }, again)
    const response = await route(post('/orders', 'key of the order'))
    expect([response.status, response.headers.get('location')]).toEqual([201, '/orders/7'])
    const { operationRef } = (await response.json()) as { operationRef: string }
    const status = await operationStatus(once, { scope })(new Request(`http://shop.test/operations/${operationRef}`))
    expect(await status.json()).toMatchObject({ state: 'completed' })
  })

  test('a worker continues a half-done job after its steps', async () => {
    expect(await continued(once, 'pay')).toEqual(PAID)
  })

  test('an unknown effect is not called again, and takes the result that an operator found', async () => {
    const send = () =>
      once.run(operation('letter'), (op) =>
        op.effect('post', { request: { to: 'Ada' }, delivery: 'at-most-once', call: again }),
      )
    await expect(send()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await once.admin.resolve({ scope: ['shop', 'letter'], key: 'key of letter', effect: 'post' }, found('posted'), ACT)
    expect(await send()).toMatchObject({ value: 'posted' })
  })

  test('a consumer skips a marked message, and gets the waiting and the quarantined one', async () => {
    expect(await consumed(once, 'billing')).toEqual([{ id: 'quarantined' }, { id: 'waiting' }])
  })

  test('the relay publishes every stored message, and routes by the stored subscriptions', async () => {
    const expected = {
      pending: { orderId: 7 },
      parked: { n: 1 },
      quarantined: { text: 'too large for the broker' },
      ...(!isFirstRelease && { encrypted: { card: '4242' }, 'at-most-once': { ms: 412 } }),
    }
    const broker = memoryBroker()
    broker.queue('all', { topics: Object.keys(expected) })
    const { outbox } = await sealed.admin.quarantined()
    await sealed.admin.redriveMessages({ outbox: outbox.map(({ id }) => id) }, ACT)
    await drained(sealed.relay({ broker }))
    const messages = await received(broker, 'all')
    expect(messages).toHaveLength(Object.keys(expected).length)
    expect(Object.fromEntries(messages.map(({ type, body }) => [type, body]))).toEqual(expected)
    expect(messages.find(({ type }) => type === 'pending')).toMatchObject({
      orderingKey: 'order-7',
      headers: { tenant: 'acme' },
    })
    if (isFirstRelease) return

    // The relay has already emptied the outbox, so only the stored subscription can have kept this message.
    const heard: unknown[] = []
    const listeners = await sealed.listen(
      { sales: { topics: ['pending'], handle: ({ message }) => void heard.push(message.body) } },
      { broker },
    )
    await listeners.drain()
    await listeners.stop()
    expect(heard).toEqual([{ orderId: 7 }])
  })

  test('a schedule continues from its last tick', async () => {
    const first = await new Promise<SchedulerEvent>((onEvent, reject) => {
      const kind = once.define('count', { handler() {} })
      const times = { everyMs: 1_000, catchUp: 'all', catchUpMaxMs: 60_000 } as const
      const schedule = once.schedule('count', { ...times, kind, payload: null, onEvent })
      onTestFinished(() => schedule.stop())
      schedule.start().catch(reject)
    })
    // A new schedule would begin with one tick. The last tick is stored as text, so it is ahead of a clock that is set back.
    if (first.event === 'ticked') expect(first.ticks.length).toBeGreaterThan(1)
    else expect(first.event).toBe('clockSetBack')
  })

  test('an import continues after its checkpoint', async () => {
    const next = once.chunk<{ after: number }>({ scope: 'shop', name: 'import' }, ({ position }) => ({
      after: (position?.after ?? 0) + 1,
    }))
    expect(await next).toEqual({ advanced: true, number: 2, position: { after: 101 } })
  })

  test('a ledger entry is recognised, and can be reversed', async () => {
    const ledger = createLedger(pool)
    const entry = { id: 'order-7', movements: transfer('customer', 'revenue', 4200n, 'EUR') }
    expect(await ledger.post(entry)).toMatchObject({ kind: 'existing' })
    expect(await ledger.balance('revenue', 'EUR')).toBe(4200n)
    await ledger.reverse('order-7', { id: 'order-7/cancelled' })
    expect(await ledger.balance('revenue', 'EUR')).toBe(0n)
  })

  if (isFirstRelease) return

  test('an encrypted outcome is replayed, and its digests name the field that differs', async () => {
    const pay = (sentAt: number) => sealed.transaction(operation('card', { card: '4242', sentAt }), again)
    expect(await pay(1)).toMatchObject({ value: { card: '4242' } })
    await expect(pay(2)).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED', differences: ['sentAt'] })
  })

  test('an erased operation does not run again', async () => {
    await expect(once.transaction(operation('erased'), again)).rejects.toMatchObject({ code: 'ERASED' })
  })

  test('jobs with encrypted text of versions 1 and 2 are replayed and continued', async () => {
    const receipt = once.define('receipt', { encryption: keys(1), handler: again })
    expect(await receipt.run(operation('receipt'))).toMatchObject({ value: 'secret' })
    expect(await continued(once, 'pay-1', { encryption: keys(1) })).toEqual(PAID)
    expect(await continued(sealed, 'pay-2')).toEqual(PAID)
  })

  test('a consumer gets encrypted messages that wait or are in quarantine', async () => {
    expect(await consumed(sealed, 'sealed')).toEqual([{ id: 'quarantined' }, { id: 'waiting' }])
  })

  test('a duplicate request gets the stored result of the consumer', async () => {
    const broker = memoryBroker()
    broker.queue('replies', { topics: [] })
    broker.queue('tickets', { topics: [] }).push({ ...duplicate(), replyTo: 'replies' })
    await drained(
      once.consumer({ name: 'tickets', source: broker.source('tickets'), replies: true, handle: () => 'new' }),
    )
    expect(await received(broker, 'replies')).toMatchObject([{ body: { ticket: 7 } }])
  })

  test('a job finishes an unfinished request, and a retry gets its result', async () => {
    const job = once.define('checkout', {
      handler: (op, cart: object) => op.effect('charge', { request: cart, delivery: 'keyed', call: again }),
    })
    await drained(once.worker({ kinds: [job] }))
    const finish = { job, payload: () => ({}), status: 201 }
    const route = idempotency(once, { scope, operation: 'POST /checkout', mode: 'run', finish }, again)
    const response = await route(post('/checkout', 'key of the checkout'))
    expect([response.status, await response.json()]).toEqual([201, PAID.charge])
  })

  test('a repeated form gets its cookies', async () => {
    // The encrypted cookies hold the time of the process that stored them, and count for one minute.
    vi.setSystemTime(/Written at (\S+)\./.exec(rows)?.[1] ?? '')
    onTestFinished(() => void vi.useRealTimers())
    const route = idempotency(once, { scope, operation: 'POST /form', form: true }, again)
    const body = new URLSearchParams({ idempotency_key: '6f1c2a9e-41d7-4b0a-9c55-0e8d7b3a2f64' })
    const response = await route(new Request('http://shop.test/form', { method: 'POST', body }))
    expect([response.status, response.headers.getSetCookie()]).toEqual([303, ['session=s-1']])
  })

  test('a parked webhook event is applied after a redrive', async () => {
    const applied: unknown[] = []
    const route = webhook(
      once,
      { from: stripe({ secrets: 'whsec_test' }), failuresMax: 1 },
      { 'invoice.paid': ({ id, payload }) => void applied.push([id, payload.data.object]) },
    )
    const parked = (await once.admin.unfinished()).filter(({ kind }) => kind === route.parked.name)
    for (const { id } of parked) await once.admin.redrive({ id }, ACT)
    await drained(once.worker({ kinds: [route.parked] }))
    expect(applied).toEqual([['evt_1', { id: 'in_1' }]])
  })

  test('the stored name of the environment refuses a process of another one', async () => {
    const check = (environment: string) => createOnce({ store: postgres(pool, { environment }), quiet: true }).check()
    await check('production')
    await expect(check('staging')).rejects.toThrow(/production/)
  })

  if (commit === '45c9c98') return

  describe.each(['', '-sealed'])('jobs%s', (suffix) => {
    const by = () => (suffix === '' ? once : sealed)

    test('a continued job gets the failure that it had caught', async () => {
      const seen: unknown[] = []
      const handler = async (op: Op<Tx>) => {
        seen.push(await op.transaction('seat', again).catch(({ code }) => code), await op.memo('number', again))
      }
      await drained(by().worker({ kinds: [by().define(`caught${suffix}`, { handler })] }))
      expect(seen).toEqual(['TAKEN', 17])
    })

    test.for([
      ['compensating', 'sold out'],
      ['cancelled', { code: 'CANCELLED' }],
    ] as const)('a %s job refunds once, and keeps its rejection', async ([name, rejection]) => {
      const refunded: unknown[] = []
      const kind = by().define(name + suffix, {
        async handler(op) {
          const charge = await op.effect('charge', { request: { cents: 4200 }, delivery: 'keyed', call: again })
          op.onRejected('refund', () => void refunded.push(charge))
          return 'booked'
        },
      })
      await drained(by().worker({ kinds: [kind] }))
      expect(await kind.run(operation(name + suffix))).toMatchObject({ state: 'rejected', rejection })
      expect(refunded).toEqual([PAID.charge])
    })
  })

  test('a job gets its long integer exactly', async () => {
    const seen: unknown[] = []
    await drained(
      once.worker({ kinds: [once.define('exact', { handler: (_op, job: object) => void seen.push(job) })] }),
    )
    expect(seen).toEqual([{ id: 2n ** 53n + 1n }])
  })

  test('a compressed request is replayed to a plain retry', async () => {
    const route = idempotency(once, { scope, operation: 'POST /zipped' }, again)
    expect((await route(post('/zipped', 'key of the zipped order'))).status).toBe(201)
  })

  test('an event is a repeat, and its placeholder hides no other event', async () => {
    const seen: unknown[] = []
    const from = custom({ name: 'bank', signature: 'none', id: ({ payload }) => payload.name })
    const route = webhook(once, { from, writes: 'none' }, ({ id }) => void seen.push(id))
    const headers = { 'content-type': 'application/json; charset=iso-8859-1' }
    for (const name of ['Müller', 'Möller']) {
      const body = Buffer.from(JSON.stringify({ name }), 'latin1')
      expect((await route(new Request('http://shop.test/bank', { method: 'POST', headers, body }))).status).toBe(200)
    }
    expect(seen).toEqual(['Möller'])
  })
})

async function drained(part: Record<'start' | 'drain' | 'stop', () => Promise<unknown>>): Promise<void> {
  await part.start()
  await part.drain()
  await part.stop()
}

/** The result of a half-done job, after a worker has finished it. */
async function continued(once: Once<Tx>, name: string, options: object = {}): Promise<unknown> {
  let result: unknown
  const handler = async (op: Op<Tx>, { cents }: { cents: number }) => {
    const number = await op.memo('number', again)
    result = {
      number,
      cents,
      charge: await op.effect('charge', { request: { cents }, delivery: 'keyed', call: again }),
    }
  }
  await drained(once.worker({ kinds: [once.define(name, { ...options, handler })] }))
  return result
}

/** The message that each consumer has applied. */
function duplicate() {
  const content = { payload: '{"id":"applied"}', contentType: 'application/json', headers: {} }
  return { id: 'applied', topic: 't', orderingKey: null, createdAtMs: Date.now(), ...content }
}

/** The bodies that a consumer handles after a duplicate has arrived and its quarantine was redriven, sorted. */
async function consumed(once: Once<Tx>, name: string): Promise<readonly unknown[]> {
  const broker = memoryBroker()
  broker.queue(name, { topics: [] }).push(duplicate())
  const quarantined = async () =>
    (await once.admin.quarantined()).inbox.filter(({ consumer }) => consumer === name).map(({ id }) => id)
  await once.admin.redriveMessages({ inbox: await quarantined() }, ACT)
  const messages = await received(broker, name, once)
  expect(await quarantined()).toEqual([])
  return messages.toSorted((one, other) => one.id.localeCompare(other.id)).map(({ body }) => body)
}

async function received(
  broker: Broker,
  name: string,
  once: Once<Tx> | Once<unknown> = createOnce<unknown>({ store: memory() }),
) {
  const messages: ReceivedMessage[] = []
  await drained(
    once.consumer({
      name,
      source: broker.source(name),
      eager: true,
      handle: ({ message }) => void messages.push(message),
    }),
  )
  return messages
}
