/** The SQL of docs/databases/postgres.md on a private server: roles with enough rights and no more. */

import { readFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../../src/index.ts'
import { stateReads } from '../../../../tools/console/reads/index.ts'
import { memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { pay } from '../../../admin/search/orders.ts'
import { createDatabase } from '../../../support/database.ts'

const ROLES = ['shop_app', 'shop_read', 'shop_migrate', 'shop_admin']
let name: string
let database: Awaited<ReturnType<typeof createDatabase>>
let root: pg.Pool
let app: pg.Pool
let once: LiveOnce<pg.PoolClient>

/** A pool of `role`, which is let in without a password of its own. */
function poolOf(role: string): pg.Pool {
  const url = new URL(database.url)
  url.username = role
  url.password = 'secret'
  return new pg.Pool({ connectionString: url.href })
}

beforeAll(async () => {
  database = await createDatabase()
  name = new URL(database.url).pathname.slice(1)
  root = new pg.Pool({ connectionString: database.url, max: 1 })
  // Managed servers give an administrator who is no superuser.
  await root.query(`create role shop_admin login createrole password 'secret'`)
  await root.query(`alter database ${name} owner to shop_admin`)
  const admin = poolOf('shop_admin')
  await admin.query(readFileSync('examples/snippets/roles.sql', 'utf8'))
  for (const role of ['shop_migrate', 'shop_app', 'shop_read'])
    await admin.query(`alter role ${role} password 'secret'`)
  await admin.end()
  const owner = poolOf('shop_migrate')
  await createOnce({ store: postgres(owner) }).migrate()
  await owner.query(readFileSync('docs/databases/read-only.sql', 'utf8'))
  await owner.end()
  await root.query('create table orders (ref text); grant select, insert on orders to shop_app')
  app = poolOf('shop_app')
  once = createOnce({ store: postgres(app) })
})

afterAll(async () => {
  await app.end()
  await root.query(`alter database ${name} owner to current_user`)
  await root.query(`drop owned by ${ROLES.join(', ')}`)
  await root.query(`drop role ${ROLES.join(', ')}`)
  await root.end()
  await database.drop()
})

test('the role of the application runs operations, messages, jobs, schedules, acts of operators and a purge', async () => {
  expect((await once.migrate()).steps).toEqual([]) // at each start, with nothing to do
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['order.created.v1'] })
  const relay = once.relay({ broker })
  const consumer = once.consumer({
    name: 'orders',
    source: broker.source('orders'),
    handle: async ({ tx, message }) => {
      if (message.body === 'bad') throw Object.assign(new Error('no'), { code: 'NO' })
      await tx.query('insert into orders values ($1)', [message.body])
    },
    attemptsMax: 1,
  })
  const kind = once.define('orders.check', {
    handler: (op) =>
      op.transaction('write', ({ tx }) => tx.query(`insert into orders values ('job')`).then(() => 'ok')),
  })
  const worker = once.worker({ kinds: [kind] })
  // A tick during the test would add an order.
  const schedule = once.schedule('check', { cron: '0 0 1 1 *', kind, payload: null })
  await Promise.all([relay.start(), consumer.start(), worker.start(), schedule.start()])
  for (const body of ['good', 'bad']) {
    await once.transaction({ scope: 'shop', key: body, payload: body }, ({ outbox }) =>
      outbox.add({ topic: 'order.created.v1', payload: body }),
    )
  }
  await kind.start({ scope: 'shop', key: 'job', payload: null })
  await relay.drain()
  await consumer.drain()
  await worker.drain()
  await Promise.all([relay.stop(), consumer.stop(), worker.stop(), schedule.stop()])
  expect((await app.query('select ref from orders order by ref')).rows).toEqual([{ ref: 'good' }, { ref: 'job' }])

  const { inbox } = await once.admin.quarantined()
  const act = { actor: 'ann', reason: 'a test' }
  expect(await once.admin.discardMessages({ inbox: inbox.map(({ id }) => id) }, act)).toHaveLength(1)
  expect(await once.admin.unfinished()).toEqual([])
  await once.admin.purge({ historyMs: 0 })
  const ledger = createLedger(app)
  await ledger.post({ id: 'gift', movements: transfer('gifts', 'ada', 5n, 'EUR') })
  expect(await ledger.balance('ada', 'EUR')).toBe(5n)
})

test.each([
  ['changes the ledger', 'delete from effectively_once.ledger_entry'],
  ['changes the audit', 'delete from effectively_once.audit'],
  ['changes the secret of references', `update effectively_once.secret set value = ''`],
  ['changes the list of migrations', 'delete from effectively_once.migration'],
  ['creates tables', 'create table effectively_once.own (id int)'],
])('the role of the application never %s', async (_what, sql) => {
  await expect(app.query(sql)).rejects.toThrow()
})

test('the role of the application reads every place of `list`', async () => {
  expect(await createOnce({ store: postgres(app) }).admin.standstills({ stillMs: 0 })).toMatchObject({ unread: [] })
})

test('the read-only role finds operations and messages, and names the tables that it may not read', async () => {
  const pool = poolOf('shop_read')
  onTestFinished(() => pool.end())
  const { admin } = createOnce({ store: postgres(pool) })
  const order = { scope: ['acme', 'orders'], key: 'read', payload: null }
  const { value: id } = await once.transaction(order, ({ outbox }) => outbox.add({ topic: 'paid', payload: 1 }))
  expect(await admin.find({ scope: 'acme', key: 'read' })).toMatchObject({ hits: [{ name: 'orders' }], unsearched: [] })
  expect(await admin.find(String(id))).toMatchObject({
    hits: [{ name: 'paid', state: 'pending' }],
    unsearched: expect.arrayContaining([expect.stringContaining('the audit log')]),
  })
})

test("the read-only role lists a customer's orders without their facts, and cannot try references", async () => {
  const pool = poolOf('shop_read')
  onTestFinished(() => pool.end())
  const { admin } = createOnce({ store: postgres(pool) })
  const id = await pay(once, 'order-7', { id: 'ch_7' }, 'reader')
  const unsearched = expect.arrayContaining([expect.stringContaining('is missing: references')])
  const listed = await admin.find({ scope: 'reader' })
  expect(listed).toMatchObject({ hits: [{ id }], unsearched })
  expect(JSON.stringify(listed)).not.toContain('order-7')
  expect(await admin.find('order-7')).toMatchObject({ hits: [], unsearched })
})

test('the read-only role reads the present state for the console, through a guarded pool', async () => {
  const pool = poolOf('shop_read')
  onTestFinished(() => pool.end())
  const { admin } = createOnce({ store: postgres(guardedPool(pool)) })
  const reads = stateReads()
  await root.query(`insert into effectively_once.inbox_quarantine
    (mark_id, consumer, message_id, source, fingerprint, queue, topic, transport, body, last_error, reason, received_at)
    values (gen_random_uuid(), 'reader', 'm', '', sha256(''), 'orders', 'paid', '{}', '{}', 'closed', 'refused', now())`)
  const { standstills, unchecked } = await reads.attention(admin, {})
  expect(unchecked).toEqual([])
  expect(standstills.find(({ consumer }) => consumer === 'reader')?.first.lastError).toBe('refused')
  expect(await reads.system(admin, {})).toMatchObject({ unread: [] })
  expect(await reads.unaccounted(admin, {})).toEqual([])
  expect((await reads.causes(admin, { of: 'inbox' })).causes.map(({ filter }) => filter.consumer)).toContain('reader')
  for (const of of ['operations', 'outbox', 'inbox'] as const) {
    for (const { filter, count } of (await reads.causes(admin, { of })).causes) {
      expect((await reads.items(admin, { filter })).items).toHaveLength(count)
    }
  }
  await once.define('remind', { handler: () => null }).start({ scope: 'acme', key: 'closed', payload: null })
  expect((await reads.jobs(admin, { kind: 'remind' })).jobs).toMatchObject([{ state: 'due', key: null }])
  const dry = { actor: 'ann', reason: 'fix', dryRun: true }
  await expect(admin.bulk('redrive', { of: 'operations' }, dry)).rejects.toThrow('permission denied')
})
