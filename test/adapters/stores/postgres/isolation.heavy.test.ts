/**
 * Above READ COMMITTED, transactions that do not conflict as plain ones do not conflict as guarded ones.
 *
 * Each work inserts one order. Triggers hold all works at that insert and again at COMMIT, so all their statements overlap. A
 * sequence counts the inserts, which shows a failure even if the package has tried again.
 */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency, webhook } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { stripe } from '../../../../src/adapters/webhooks/index.ts'
import type { Isolation } from '../../../../src/contracts/store/operation/operation-store.ts'
import { createOnce, type LiveConsumerOptions, type LiveListener } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { Latch } from '../../../support/http/latch.ts'
import { SECRET, stripePost } from '../../../support/http/signers.ts'
import { consume } from '../../../support/scenes/consume.ts'
import { sized } from '../../../support/sized.ts'
import { advance } from '../../../support/tables.ts'

const KEYS = [randomUUID(), randomUUID(), randomUUID()]
const YEAR_MS = 365 * 86_400_000
const INSERT = 'insert into orders default values returning id'
const TABLES = `create table orders (id serial);
  create function hold() returns trigger language plpgsql as
    'begin perform pg_advisory_xact_lock_shared(tg_argv[0]::int); return null; end';
  create trigger at_insert after insert on orders for each row execute function hold(1);
  create constraint trigger at_commit after insert on orders initially deferred for each row execute function hold(2)`

type Context = { readonly tx: pg.PoolClient }
type Shop = Awaited<ReturnType<typeof openShop>>
/** Prepares a gate, and returns the call that sends one work through it. */
type Gate = (shop: Shop) => Call | Promise<Call>
type Call = (key: string) => Promise<unknown>

const order = async ({ tx }: Context) => void (await tx.query(INSERT))
const named = (key: string, scope = 'shop') => ({ scope, key, payload: null })
const forAll = (call: Call) => Promise.all(KEYS.map(call))
const posted = (init: RequestInit) => new Request('http://127.0.0.1/', { method: 'POST', ...init })

async function openShop(level: Isolation, from = 'option') {
  const database = await migratedDatabase()
  const admin = new pg.Pool({ connectionString: database.url, max: 1, idleTimeoutMillis: 0 })
  const byDefault = from === 'default' ? `-c default_transaction_isolation=${level.replace(' ', '\\ ')}` : ''
  const plain = new pg.Pool({ connectionString: database.url, options: byDefault })
  const pool = guardedPool(plain)
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await admin.end()
    await once.close()
    await plain.end()
    await database.drop()
  })
  await admin.query(TABLES)
  const number = async (text: string) => Number((await admin.query(`select (${text}) as n`)).rows[0].n)
  return {
    admin,
    pool,
    once,
    number,
    options: from === 'default' ? {} : { isolation: level },
    mail: once.define('mail', { handler: () => null }),
    tries: () => number('select last_value from orders_id_seq'),
    committed: (count: number) =>
      eventually('all have committed', async () => (await number('select count(*) from orders')) === count),
    async own(work: (tx: pg.PoolClient) => Promise<unknown>) {
      const tx = await plain.connect()
      try {
        await tx.query(from === 'default' ? 'begin' : `begin isolation level ${level}`)
        await work(tx)
        await tx.query('commit')
      } finally {
        tx.release(true)
      }
    },
  }
}

function transaction({ once, options }: Shop, work: (context: Context, key: string) => Promise<unknown> = order): Call {
  return (key) => once.transaction(named(key), async (context) => void (await work(context, key)), options)
}

function starting(shop: Shop): Call {
  return transaction(shop, (context, key) => shop.mail.start(named(key, 'mail')).then(() => order(context)))
}

async function consumer({ once, options }: Shop, own: Partial<LiveConsumerOptions<pg.PoolClient>>): Promise<Call> {
  const consuming = await consume(once, { concurrency: KEYS.length, ...options, ...own })
  return (orderingKey) => consuming.deliver({ orderingKey })
}

/** A second message sleeps behind the first one, whose commit wakes it. */
async function listener({ once, options }: Shop, own: LiveListener<pg.PoolClient> = {}): Promise<Call> {
  const handle = (context: Context & { message: { body: unknown } }) => context.message.body === 1 && order(context)
  await once.listen({ stock: { topics: ['placed'], concurrency: KEYS.length, pollMs: 20, handle, ...options, ...own } })
  return (key) =>
    once.transaction(named(key), ({ outbox }) =>
      outbox.add([1, 2].map((payload) => ({ topic: 'placed', payload, orderingKey: key }))),
    )
}

const GATES: Record<string, Gate> = {
  'once.transaction': transaction,
  async 'once.transaction with expired keys'(shop) {
    for (const key of KEYS) await shop.once.transaction(named(key), () => null)
    await advance(shop.admin, YEAR_MS)
    return transaction(shop)
  },
  'a guarded pool': (shop) => transaction(shop, () => shop.pool.query(INSERT)),
  'once.statement': (shop) => (key) => shop.once.statement(named(key), { text: INSERT }),
  'a route'({ once, options }) {
    const route = idempotency(once, { scope: () => 'shop', operation: 'POST /', ...options }, (_request, context) =>
      order(context).then(() => new Response('made')),
    )
    return (key) => route(posted({ headers: { 'idempotency-key': key } }))
  },
  'a webhook'({ once, options }) {
    const route = webhook(once, { from: stripe({ secrets: SECRET }), ...options }, (_event, context) => order(context))
    return (id) => route(posted(stripePost({ id })))
  },
  'a step of a run': (shop) => (key) => shop.once.run(named(key), (op) => op.transaction('order', order)),
  async 'a step of a job'({ once }) {
    const kind = once.define('order', { handler: (op) => op.transaction('order', order) })
    await once.worker({ kinds: [kind], pollMs: 20 }).start()
    return (key) => kind.start(named(key))
  },
  async 'once.chunk'({ once, options }) {
    for (const name of KEYS) await once.chunk({ scope: 'shop', name }, () => 1)
    return (name) => once.chunk({ scope: 'shop', name, ...options }, (context) => order(context).then(() => 2))
  },
  start: starting,
  async 'start of jobs that exist'(shop) {
    await forAll((key) => shop.mail.start(named(key, 'mail')))
    return starting(shop)
  },
  startIn: (shop) => (key) => shop.own((tx) => shop.mail.startIn(tx, named(key)).then(() => order({ tx }))),
  'once.in, with a message': (shop) => (key) =>
    shop.own(async (tx) => {
      const inner = shop.once.in(tx)
      const answer = await inner.claim(named(key))
      await order({ tx })
      await inner.outbox.add({ topic: 'placed', payload: null, orderingKey: key })
      if (answer.kind === 'claimed') await inner.succeed(answer.claim, null)
    }),
  'outbox.add': (shop) => (key) =>
    shop.once.transaction(
      named(key),
      (context) => order(context).then(() => context.outbox.add({ topic: 'placed', payload: null, orderingKey: key })),
      shop.options,
    ),
  'a consumer': (shop) => consumer(shop, { handle: order }),
  'a consumer with keys and versions': (shop) =>
    consumer(shop, {
      orderBy: true,
      handle: (context) => context.ifNewer(context.message.id, 1).then(() => order(context)),
    }),
  'a consumer with replies': (shop) =>
    consumer(shop, { replies: true, handle: (context) => order(context).then(() => 1) }),
  'a consumer that retries': (shop) =>
    consumer(shop, {
      orderBy: true,
      handle: (context) => (context.message.attempt === 1 ? Promise.reject(new Error('not yet')) : order(context)),
    }),
  'a listener': listener,
}

const VARIANTS: readonly [Isolation, string, string][] = [
  ['serializable', 'option', 'new'],
  ['serializable', 'default', 'analysed'],
  ['repeatable read', 'default', 'new'],
  ['serializable', 'option', 'analysed'],
  ['serializable', 'default', 'new'],
  ['repeatable read', 'option', 'analysed'],
]

describe.each(VARIANTS.slice(0, sized(2, 2, VARIANTS.length)))('%s by %s, on %s tables:', (level, from, tables) => {
  test.each(Object.entries(GATES))('unrelated works commit at the first try in %s', async (_name, gate) => {
    const shop = await openShop(level, from)
    const call = await gate(shop)
    if (tables === 'analysed') await analyse(shop)
    await shop.admin.query('select pg_advisory_lock(1), pg_advisory_lock(2)')
    const calls = Promise.allSettled(KEYS.map(call))
    for (const lock of [1, 2]) {
      const waiting = `select count(*) from pg_locks join pg_database on oid = database
        where datname = current_database() and objid = ${lock} and not granted`
      await eventually('all works overlap', async () => (await shop.number(waiting)) === KEYS.length)
      await shop.admin.query('select pg_advisory_unlock($1)', [lock])
    }
    expect(await calls).toMatchObject(KEYS.map(() => ({ status: 'fulfilled' })))
    await shop.committed(KEYS.length)
    expect(await shop.tries()).toBe(KEYS.length)
  })
})

async function analyse({ admin }: Shop): Promise<void> {
  const tables = ['operation', 'step', 'outbox', 'inbox', 'inbox_waiting', 'inbox_version', 'progress']
  await admin.query(`analyze ${tables.map((table) => `effectively_once.${table}`).join()}`)
}

test('I1: under serializable a repeat gets the outcome, and runs no statement', async () => {
  const shop = await openShop('serializable')
  const key = randomUUID()
  const call = starting(shop)
  expect([await call(key), await call(key)]).toMatchObject([{ replayed: false }, { replayed: true }])
  await shop.own(async (tx) => {
    expect(await shop.once.in(tx).claim(named(key))).toMatchObject({ kind: 'replay' })
    const other = shop.mail.startIn(tx, { ...named(key, 'mail'), payload: 1 })
    await expect(other).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  })
  expect(await shop.tries()).toBe(1)
  expect(await shop.number('select count(*) from effectively_once.operation')).toBe(2)
})

test.each<[Isolation, number]>([
  ['read committed', 1],
  ['serializable', 0],
])('a connection whose default is %s prepares the cheaper search %i times', async (level, times) => {
  const shop = await openShop(level, 'default')
  const searches = "select from pg_prepared_statements where name like '%gate_search%'"
  let prepared = 0
  const call = transaction(shop, async ({ tx }) => {
    prepared = Math.max(prepared, (await tx.query(searches)).rows.length)
  })
  // More calls than the pool has connections.
  for (let calls = 0; calls < 12; calls++) await call(randomUUID())
  expect(prepared).toBe(times)
})

test('I1: a record that is newer than the snapshot is not replaced', async () => {
  const shop = await openShop('serializable')
  const key = randomUUID()
  const late = shop.own(async (tx) => {
    await order({ tx })
    await transaction(shop)(key)
    const answer = await shop.once.in(tx).claim(named(key))
    if (answer.kind === 'claimed') await shop.once.in(tx).succeed(answer.claim, null)
  })
  await expect(late).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  expect(await shop.number('select count(*) from orders')).toBe(1)
})

test('a serializable repeat is replayed while another transaction locks its record', async () => {
  const shop = await openShop('serializable')
  await forAll(transaction(shop))
  await shop.admin.query('begin; select from effectively_once.operation for update')
  expect(await forAll(transaction(shop))).toMatchObject(KEYS.map(() => ({ replayed: true })))
  expect(await shop.tries()).toBe(KEYS.length)
})

test.each<[Isolation, string]>([
  ['serializable', 'option'],
  ['repeatable read', 'default'],
])('%s by %s: a listener that works for longer than its lease commits at the first try', async (level, from) => {
  const shop = await openShop(level, from)
  const latch = new Latch()
  const call = await listener(shop, {
    leaseMs: 1_000,
    handle: (context) => context.message.body === 1 && order(context).then(() => latch.wait()),
  })
  await call(randomUUID())
  await latch.reached
  const waiting = 'select count(*) from effectively_once.inbox_waiting'
  const lapsed = `${waiting} where owner is not null and due_at < now()`
  await eventually('only the lock keeps the claim', async () => (await shop.number(lapsed)) === 1)
  latch.open()
  await eventually('both messages are done', async () => (await shop.number(waiting)) === 0)
  expect(await shop.tries()).toBe(1)
})

test('a real serialization failure is not blamed on the connection', async () => {
  const { once, options } = await openShop('serializable')
  const latch = new Latch()
  const skewed = (context: Context) => context.tx.query('table orders').then(() => order(context))
  const slow = (context: Context) => skewed(context).then(() => latch.wait())
  const loser = once.transaction(named(randomUUID()), slow, { ...options, attemptsMax: 1 })
  await latch.reached
  await once.transaction(named(randomUUID()), skewed, options)
  latch.open()
  await expect(loser).rejects.toThrow('Concurrent transactions used the same data')
})
