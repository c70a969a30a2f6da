import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import { OPERATIONS_MAX } from '../../../src/admin/timeline/linked-records.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { LINKS_MAX } from '../../../src/domain/transaction/links.ts'
import {
  createOnce,
  found,
  type LiveOnce,
  type LiveOp,
  notApplied,
  type Reconciled,
  stillUnknown,
  type Timeline,
} from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { pglitePool } from '../../support/harnesses/pglite.ts'
import { openDatabase, STRICT, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { onPostgres, UNTIL } from '../../support/scenes/list.ts'
import { ENCRYPTED } from '../../support/scenes/mongodb-charge.ts'

const ACT = { actor: 'ann', reason: 'ticket 7' }
const codes = ({ entries }: Timeline) => entries.map(({ part, event, name }) => `${part} ${event} ${name}`)
const named = (scope: string, key: string = randomUUID()) => ({ scope, key, payload: null })
const idOf = ({ scope, key }: { scope: string; key: string }) => ({ id: identify(scope, key).id })
const unknownCall = (op: LiveOp<unknown>) =>
  op.effect('charge', { request: 1, delivery: 'at-most-once', call: () => Promise.reject(new Error('no answer')) })

function timelineCases(open: () => Store<unknown>, options = {}): void {
  const start = () => {
    const store = open()
    const once: LiveOnce<unknown> = createOnce({ store, quiet: true, ...options })
    onTestFinished(() => once.close())
    return { store, once, admin: once.admin }
  }

  test('a request, its job, the next job and their events have one timeline, also after the events are deleted', async () => {
    const { once, admin, store } = start()
    const [payment, mailing] = [named('shop'), named('shop')]
    const events: string[] = []
    let providerKey = ''
    const mail = once.define('mail', { handler() {} })
    const pay = once.define('pay', {
      backoff: { minMs: 1, maxMs: 1 },
      async handler(op) {
        if (op.fence === 1n) throw new RangeError('private')
        await op.effect('charge', {
          request: 'private',
          delivery: 'keyed',
          keyLifetimeMs: 86_400_000,
          call: async (_, { idempotencyKey }) => (providerKey = idempotencyKey),
        })
        await op.transaction('book', async ({ outbox }) => {
          events.push(await outbox.add({ topic: 'paid', payload: 'private' }))
          await mail.start(mailing)
        })
      },
    })
    const route = idempotency(once, { scope: () => 'acme', operation: 'POST /orders' }, async (_, { outbox }) => {
      await pay.start(payment)
      events.push(await outbox.add({ topic: 'placed', payload: 'private' }))
      return new Response('ok', { status: 201 })
    })
    const headers = { 'idempotency-key': randomUUID() }
    expect((await route(new Request('http://shop.test/orders', { method: 'POST', headers }))).status).toBe(201)
    await pay.run(payment).catch(() => {})
    await vi.waitFor(() => pay.run(payment), UNTIL)
    const before = await admin.timeline(idOf(mailing))
    expect(codes(before)).toEqual([
      'request succeeded POST /orders',
      'event added placed',
      'job started pay',
      'job failed pay',
      'job retried pay',
      'call called charge',
      'call applied charge',
      'job committed pay',
      'event added paid',
      'job started mail',
      'job succeeded pay',
    ])
    expect(before.entries[0]?.atMs).toBeGreaterThan(0)
    expect(before.entries[3]?.text).toMatch(/^Attempt 1 of the job pay failed \(RangeError at \S+\.ts:\d+:\d+\)\.$/)
    expect(before.entries[5]).toMatchObject({ providerKey, text: expect.stringContaining(providerKey) })
    expect(before.next.map(({ event, name }) => `${event} ${name}`)).toEqual([
      'due mail',
      'pending placed',
      'pending paid',
    ])
    expect(JSON.stringify(before)).not.toMatch(/private|encrypted|took over/)
    expect((await admin.history(payment)).map(({ event }) => event)).toEqual(['failed', 'takenOver'])

    await once.listen({ audit: { topics: ['placed', 'paid'], handle() {} } })
    const isDelivered = async () =>
      codes(await admin.timeline(idOf(payment))).filter((code) => /applied listener/.test(code))
    await vi.waitFor(async () => expect(await isDelivered()).toHaveLength(2), UNTIL)
    await vi.waitFor(async () => expect((await admin.timeline(idOf(payment))).next).toHaveLength(1), UNTIL)
    const after = await admin.timeline({ id: before.entries[0]?.id ?? '' })
    expect(after.entries.filter(({ event }) => event === 'added').map(({ id }) => id)).toEqual(events)
    for (const linked of [idOf(payment), idOf(mailing), ...events.map((messageId) => ({ messageId }))]) {
      const { entries, message } = await admin.timeline(linked)
      expect([entries, message?.id]).toEqual([after.entries, 'messageId' in linked ? linked.messageId : undefined])
    }
    expect(await store.jobs.find(idOf(mailing).id)).toBeDefined()
  })

  test("a listener's job belongs to the timeline of its event, and a handler's job leads back to it", async () => {
    const { once, admin } = start()
    const [order, follower] = [named('orders'), named('shop')]
    const job = once.define('notify', { handler() {} })
    const later = once.define('later', { handler() {} })
    await once.listen({
      notify: { topics: ['sent'], job },
      stock: { topics: ['sent'], handle: async () => void (await later.start(follower)) },
    })
    await once.transaction(order, ({ outbox }) => outbox.add({ topic: 'sent', payload: 1 }))
    await vi.waitFor(async () => {
      expect(codes(await admin.timeline(idOf(order)))).toContain('job succeeded notify')
      const fromJob = codes(await admin.timeline(idOf(follower)))
      expect([fromJob[0], fromJob.includes('job started later')]).toEqual(['run succeeded orders', true])
    }, UNTIL)
  })

  test('a call that a later attempt found was not made again, and an act that an attempt has followed has no undo', async () => {
    const { once, admin } = start()
    const [looked, resolved] = [named('shop'), named('shop')]
    const lost = {
      request: 1,
      delivery: 'at-most-once',
      patienceMs: 0,
      call: () => Promise.reject(new Error('lost')),
    } as const
    const pay = (name: typeof looked, reconcile: () => Reconciled<unknown>) =>
      once.run(name, (op) => op.effect('charge', { ...lost, reconcile })).catch(() => {})
    for (const name of [looked, resolved]) await pay(name, stillUnknown)
    await admin.resolve({ ...idOf(resolved), effect: 'charge' }, found(1), { ...ACT, checkEvidence: true })
    const next = async () => (await admin.timeline(idOf(resolved))).next.map(({ event }) => event)
    expect(await next()).toContain('mayUndo')
    await pay(resolved, notApplied)
    expect(await next()).not.toContain('mayUndo')
    await pay(looked, () => found(1))
    expect(JSON.stringify(await admin.timeline(idOf(looked)))).toContain('had taken effect, so it was not made again')
  })

  test('only an attempt that follows an ended lease is a takeover', async () => {
    const { once, admin, store } = start()
    const job = named('shop')
    const { id } = idOf(job)
    const kind = once.define('crashing', { handler() {} })
    await kind.start(job)
    const former = (await store.jobs.find(id))?.token ?? ''
    await store.jobs.takeOver({ id, former, token: randomUUID(), leaseMs: 1, claimsMax: 5 })
    await vi.waitFor(async () => expect(codes(await admin.timeline({ id }))).toContain('job crashed crashing'), UNTIL)
    await kind.run(job)
    const { entries, unrecorded } = await admin.timeline({ id })
    expect(entries.map(({ event }) => event)).toEqual(['started', 'crashed', 'succeeded'])
    expect(unrecorded).toContainEqual(expect.stringContaining('starter of the first job is not recorded'))
  })

  test('a call in doubt names its commands, and the act that resolves it is told once', async () => {
    const { once, admin } = start()
    const operation = named('refunds')
    const { id } = idOf(operation)
    await once.run(operation, unknownCall).catch(() => {})
    const { next } = await admin.timeline({ id })
    expect(next.map(({ event }) => event)).toEqual(['needsProof', 'needsCaller'])
    expect(next[0]?.commands?.[0]).toBe(`resolve ${id} --effect charge --found JSON --actor YOU --reason WHY`)
    await admin.resolve({ id, effect: 'charge' }, found('private'), ACT)
    const { entries } = await admin.timeline({ id })
    expect(entries.map(({ event }) => event)).toEqual(['started', 'called', 'inDoubt', 'resolved'])
    expect(entries[3]?.text).toMatch(/^The call charge was resolved: it has taken effect\. By ann.*: ticket 7\.$/)
  })

  test('many jobs and events stay within the limits, and a job beyond them still reaches its starter', async () => {
    const { once, admin } = start()
    const operation = named('batch')
    const kind = once.define('one', { handler() {} })
    const jobs = Array.from({ length: 2 * LINKS_MAX + 2 }, () => named('shop'))
    await once.run(operation, async (op) => {
      for (const half of [0, 1]) {
        await op.transaction(`half-${half}`, async ({ outbox }) => {
          await kind.startMany(jobs.filter((_, index) => index % 2 === half))
          await outbox.add(Array.from({ length: LINKS_MAX + 3 }, () => ({ topic: 'many', payload: 1 })))
        })
      }
    })
    const last = idOf(jobs.at(-1) ?? operation)
    const { entries, next, unrecorded } = await admin.timeline(last)
    expect([entries[0]?.id, entries.some(({ id }) => id === last.id)]).toEqual([idOf(operation).id, true])
    expect(next.filter(({ part }) => part === 'job')).toHaveLength(OPERATIONS_MAX)
    expect(unrecorded.join()).toMatch(/8 more jobs and events.*The chain goes on/)
  })

  test('each run of `latest` belongs to its own starter, and a job that existed to none but its first', async () => {
    const { once, admin } = start()
    const [first, second, third, job] = [named('a'), named('b'), named('c'), named('shop')]
    const kind = once.define('newest', { handler() {} })
    await once.transaction(first, () => kind.start(job, { whenExists: 'latest' }))
    await kind.run(job)
    await once.transaction(second, () => kind.start(job, { whenExists: 'latest' }))
    await once.transaction(third, () => kind.start(job))
    const told = async (operation: typeof job) =>
      codes(await admin.timeline(idOf(operation))).filter((code) => !/repeated/.test(code))
    expect(await told(job)).toEqual(['run succeeded a', 'job started newest', 'job succeeded newest'])
    expect([await told(second), await told(third)]).toEqual([
      ['run succeeded b', 'job started newest'],
      ['run succeeded c'],
    ])
    const run = (await admin.unfinished({ states: ['processing'], limit: 1_000 })).find(({ kind }) => kind === 'newest')
    expect((await admin.timeline(idOf(second))).entries[1]?.id).toBe(run?.id)
    expect(await admin.timeline({ id: run?.id ?? '' })).toEqual(await admin.timeline(idOf(second)))
  })

  test('an erased operation keeps its timeline', async () => {
    const { once, admin } = start()
    const [operation, job] = [named('erased'), named('erased')]
    const kind = once.define('gone', { handler() {} })
    await once.transaction(operation, () => kind.start(job))
    await kind.run(job)
    await admin.erase({ scope: 'erased' }, ACT)
    expect(codes(await admin.timeline(idOf(job)))).toEqual([
      'run succeeded erased',
      'job started gone',
      'job succeeded gone',
    ])
  })
}

describe.each([
  ['postgres', (pool: pg.Pool) => postgres(pool), {}],
  ['a guarded pool, encrypted', (pool: pg.Pool) => postgres(guardedPool(pool)), ENCRYPTED],
])('%s', (_, open, options) => {
  let pool: pg.Pool
  beforeAll(async () => {
    const database = await migratedDatabase()
    pool = new pg.Pool({ connectionString: database.url })
    return () => pool.end().then(() => database.drop())
  })
  timelineCases(() => open(pool), options)
})
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  timelineCases(() => postgres(inProcess) as Store<unknown>)
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => mongodb(database.db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>
  beforeAll(async () => {
    database = await openDatabase(sharedMongo, STRICT)
    await createOnce({ store: open() }).migrate()
  })
  afterAll(() => database.close())
  timelineCases(open)
})

test('a store without links tells one operation, and says so', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const operation = named('refunds')
  await once.run(operation, unknownCall).catch(() => {})
  const timeline = await once.admin.timeline(idOf(operation))
  expect(codes(timeline)).toContain('call called charge')
  expect(timeline.unrecorded[0]).toBe('The store "memory" keeps no links between operations, jobs and events.')
  expect((await once.admin.timeline({ id: randomUUID() })).entries).toEqual([])
  await expect(once.admin.timeline(operation as never)).rejects.toThrow('takes { id } or { messageId }')
})

test("a job does not lead to the work that has reused its starter's key, and an old row names its gap", async (context) => {
  const { once, pool } = await onPostgres(context)
  const [operation, job] = [named('orders'), named('shop')]
  const kind = once.define('pay', { handler() {} })
  await once.transaction(operation, () => kind.start(job))
  await pool.query('update effectively_once.operation set expires_at = now() where id = $1', [idOf(operation).id])
  await once.transaction(operation, () => {})
  const [ofJob, unlinked] = [await once.admin.timeline(idOf(job)), await once.admin.timeline(idOf(operation))]
  expect([codes(ofJob), ofJob.unrecorded[0]]).toEqual([['job started pay'], expect.stringContaining('has expired')])
  expect(unlinked.unrecorded[0]).toContain('by an earlier release')
})

test('show prints the timeline once, and stored text cannot control the terminal', async (context) => {
  const { once, cli, pool } = await onPostgres(context)
  const job = named('shop')
  const { id } = idOf(job)
  const kind = once.define('pay', { handler: unknownCall })
  await once.transaction(named('orders'), async ({ outbox }) => {
    await outbox.add({ topic: 'placed\u202e', payload: 1 })
    await kind.start(job)
  })
  await kind.run(job).catch(() => {})
  await once.admin.redrive({ id }, { actor: 'ann', reason: 'try\u001b[2J\nagain' })
  const { out } = await cli('show', id)
  expect(out).not.toMatch(/[^\n -~]|takenOver|^History|^Audit/m)
  expect(out.match(/redriven.*try/g)).toHaveLength(1)
  expect(out).toContain(`\n  npx --no effectively-once undo redrive ${id} `)
  const json = JSON.parse((await cli('show', id, '--json')).out)
  expect([json.history.length, json.timeline.entries[0].name]).toEqual([2, 'orders'])
  await cli('show', json.timeline.entries[0].id, '--data')
  expect((await cli('show', id)).out).toMatch(/About the operation orders: \w+ read the data/)
  const { rows } = await pool.query('delete from effectively_once.outbox returning id')
  expect((await cli('show', rows[0].id)).out).toContain(`started the job pay, with the id ${id}`)
})
