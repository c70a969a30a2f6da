/** `once.inbox`: a consumer for a host that delivers the messages. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import {
  createOnce,
  type InboxMessage,
  type LiveInboxOptions,
  type LiveMessageContext,
  OnceError,
  type OnceOptions,
  unprocessable,
} from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { openScene, type Scene, STORES, wrapped } from '../../support/scenes/inbox.ts'

const BROKEN = new Error('broken')
const paid = (id: string, more: Partial<InboxMessage> = {}): InboxMessage => ({ id, type: 'paid', body: {}, ...more })
const outcomes = (receipts: readonly { readonly outcome: string }[]) => receipts.map(({ outcome }) => outcome)

describe.each(Object.entries(STORES))('on %s', (name, harness) => {
  let scene: Scene
  let warnings: string[]
  let failing: Set<string>
  let ran: string[]
  beforeEach(async () => {
    scene = await openScene(harness)
    ;[warnings, ran, failing] = [[], [], new Set()]
  })
  afterEach(() => scene.close())

  const handle: HandlerOf<LiveMessageContext<unknown>> = async ({ tx, message }) => {
    await scene.write(tx, message.id)
    ran.push(message.id)
    if (failing.has(message.id)) throw BROKEN
  }
  const handleBatch: LiveInboxOptions<unknown>['handleBatch'] = async (context) => {
    for (const message of context.messages) await handle({ ...context, message } as never)
  }
  const onceWith = (more: Partial<OnceOptions<unknown>> = {}) =>
    createOnce({ store: scene.opened.store, onEvent: ({ code }) => warnings.push(code), ...more })
  const make = (options: Partial<LiveInboxOptions<unknown>> = {}, more: Partial<OnceOptions<unknown>> = {}) =>
    onceWith(more).inbox({ name: 'billing', ...(!options.handlers && !options.handleBatch && { handle }), ...options })
  const storeWith = (methods: Parameters<typeof wrapped>[1]) => ({
    store: Object.create(scene.opened.store, { inbox: { value: wrapped(scene.inbox, methods) } }),
  })
  const waiting = () => scene.inbox.listWaiting({ limit: 10 })
  const quarantined = () => scene.inbox.listQuarantine({ limit: 10 })
  const applied = (...ids: string[]) => Promise.all(ids.map((id) => scene.applied(id)))

  test('new, repeated, changed, nameless and unprocessable messages get their outcomes', async () => {
    const inbox = make({ handlers: { paid: handle, bad: () => Promise.reject(unprocessable('negative')) } })
    const messages = [
      paid('a'),
      paid('a', { body: '{}' }),
      paid('a', { body: [] }),
      paid(''),
      paid('b', { type: 'bad' }),
    ]
    const receipts = []
    for (const message of messages) receipts.push(await inbox.receive(message))
    expect(outcomes(receipts)).toEqual(['applied', 'duplicate', 'quarantined', 'quarantined', 'quarantined'])
    expect((await quarantined()).map(({ reason }) => reason)).toEqual(['mismatch', 'no-identity', 'refused'])
    expect(await applied('a')).toEqual([1])
  })

  test('two binary ids that are not UTF-8 are two messages', async () => {
    const receipts = await make().receiveAll([0xfe, 0xff].map((byte) => paid('', { id: Buffer.of(byte) })))
    expect([outcomes(receipts), await applied('fe', 'ff')]).toEqual([
      ['applied', 'applied'],
      [1, 1],
    ])
  })

  test('I9: calls with one message at the same time apply it once, and none resolves before the commit', async () => {
    const calls = [make(), make(), make()].map(async (inbox) => {
      const { outcome } = await inbox.receive(paid('a'))
      return `${outcome} ${await scene.applied('a')}`
    })
    const ends = await Promise.all(calls.map((call) => call.catch((error: OnceError) => error.code)))
    expect(ends.filter((end) => end !== 'duplicate 1' && end !== 'OPERATION_IN_PROGRESS')).toEqual(['applied 1'])
  })

  test("a consumer of the same name shares the marks, and a relay's headers give id and type", async () => {
    const sent = (id: string) => ({
      headers: { 'eo-id': Buffer.from(id), 'eo-topic': Buffer.from('paid') },
      body: '{}',
    })
    expect(await make().receive(sent('a'))).toEqual({ outcome: 'applied' })
    await scene.publish({ id: 'a', topic: 'paid' }, { id: 'b', topic: 'paid' })
    await scene.consume()
    await scene.settled()
    expect(scene.reported('duplicate')).toMatchObject([{ id: 'a' }])
    expect(await make().receive(sent('b'))).toEqual({ outcome: 'duplicate' })
  })

  test('by default a failure or a type without a handler goes back to the host, and nothing is stored', async () => {
    const inbox = make({ handlers: { paid: handle }, attemptsMax: 1 })
    failing.add('a')
    await expect(inbox.receive(paid('a'))).rejects.toBe(BROKEN)
    await expect(inbox.receive(paid('b', { type: 'packed' }))).rejects.toThrow('No handler takes the type "packed"')
    expect([await waiting(), await quarantined(), await applied('a')]).toEqual([[], [], [0]])
  })

  test('after attemptsMax deliveries a message still runs once, and a failure then quarantines it', async () => {
    const inbox = make({ attemptsMax: 3 })
    failing.add('a')
    await expect(inbox.receive(paid('a', { deliveryCount: 2 }))).rejects.toBe(BROKEN)
    const late = await inbox.receiveAll([paid('a', { deliveryCount: 3 }), paid('b', { deliveryCount: 99 })])
    expect(outcomes(late)).toEqual(['quarantined', 'applied'])
    expect([await waiting(), await quarantined()]).toMatchObject([[], [{ messageId: 'a', reason: 'exhausted' }]])
  })

  test.each([{}, { handleBatch }])(
    'I8: receiveAll stores the rest of a key after its first failure: %o',
    async (options) => {
      failing.add('a2')
      const messages = ['a1', 'b1', 'a2', 'b2', 'a3', 'a4', 'b1'].map((id) => paid(id, { orderingKey: id[0] }))
      const receipts = await make(options).receiveAll([...messages, paid('c')])
      expect(outcomes(receipts).join(' ')).toBe('applied applied waiting applied waiting waiting duplicate applied')
      expect(await applied('a1', 'a2', 'a3', 'a4', 'b1', 'b2')).toEqual([1, 0, 0, 0, 1, 1])
    },
  )

  test('I8: receiveAll fails the rest of a key if the store rejects its failed message', async () => {
    failing.add('a1')
    const inbox = make({}, storeWith({ wait: () => Promise.reject(new Error('too large')) }))
    const receipts = await inbox.receiveAll(['a1', 'a2', 'b1'].map((id) => paid(id, { orderingKey: id[0] })))
    expect([outcomes(receipts), ran.includes('a2')]).toEqual([['failed', 'failed', 'applied'], false])
    expect(warnings).toContain('inbox-failed')
  })

  test('I8: a redelivered message does not overtake a first delivery of its key', async () => {
    const messages = [paid('a', { orderingKey: 'k' }), paid('b', { orderingKey: 'k', deliveryCount: 1 })]
    await make({ whenFailed: 'store' }).receiveAll(messages)
    expect(ran).toEqual(['a', 'b'])
  })

  test("with 'store' a key waits in the database, encrypted, and one drain runs it in its order", async () => {
    const encryption = { current: 'a', keys: { a: randomBytes(32) } }
    const inbox = make({ whenFailed: 'store', orderBy: true }, { encryption })
    failing.add('a')
    const receipts = await inbox.receiveAll(['a', 'b', 'c'].map((id) => paid(id, { orderingKey: 'k' })))
    expect(outcomes(receipts)).toEqual(['waiting', 'waiting', 'waiting'])
    expect(await make({}, { encryption }).receive(paid('d', { orderingKey: 'k' }))).toEqual({ outcome: 'waiting' })
    failing.clear()
    await scene.inbox.hasten('billing')
    await inbox.drain()
    expect([ran, await waiting()]).toEqual([['a', 'a', 'b', 'c', 'd'], []])
  })

  test('a call warns of an overdue redriven message, and drain runs it and deletes expired marks', async () => {
    const short = { horizonMs: 0, retentionMs: 86_400_000, whenExpired: 'ignore' } as const
    await make({ ...short, handle: () => Promise.reject(unprocessable('bug')) }).receive(paid('a'))
    const ids = (await quarantined()).map(({ id }) => id)
    await scene.inbox.redrive(ids, { actor: 'ann', reason: 'fixed', override: false })
    await make(short).receive(paid('b'))
    expect(warnings).not.toContain('inbox-not-drained')
    await scene.opened.advance(3_600_000)
    await make(short).receive(paid('b'))
    expect(warnings).toContain('inbox-not-drained')
    await scene.opened.advance(2 * 86_400_000)
    const events: string[] = []
    await make({ ...short, onEvent: ({ event }) => void events.push(event) }).drain()
    expect([events, await applied('a')]).toEqual([['applied', 'purged'], [1]])
  })

  test.each(['throw', 'store'] as const)('an unavailable database rejects every call with %s', async (whenFailed) => {
    const down = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'down'))
    const inbox = make({ whenFailed }, storeWith({ openGuarded: down, claimDue: down, quarantine: down }))
    const calls = [inbox.receive(paid('a')), inbox.receive(paid('')), inbox.receiveAll([paid('a')]), inbox.drain()]
    const codes = await Promise.all(calls.map((call) => call.catch((error: OnceError) => error.code)))
    expect(codes).toEqual(calls.map(() => 'STORE_UNAVAILABLE'))
  })

  test("with 'store', receiveAll rejects if a failed message cannot be stored", async () => {
    const full = new Error('cannot store')
    failing.add('a')
    const inbox = make({ whenFailed: 'store' }, storeWith({ wait: () => Promise.reject(full) }))
    await expect(inbox.receiveAll([paid('a'), paid('b')])).rejects.toBe(full)
  })

  test('a signal rolls the handler back, and the claim of a redelivery goes back uncounted', async () => {
    const abort = new AbortController()
    const inbox = make({
      whenFailed: 'store',
      async handle(context) {
        await handle(context)
        abort.abort(BROKEN)
        await new Promise(() => {})
      },
    })
    await expect(inbox.receive(paid('a', { deliveryCount: 1 }), { signal: abort.signal })).rejects.toBe(BROKEN)
    expect([await applied('a'), await waiting()]).toMatchObject([[0], [{ attempts: 0, claimed: false }]])
  })

  // The memory store has no constraints to check.
  if (name !== 'memory') {
    test('a call whose signal has aborted does not check the store, so the next call does', async () => {
      const inbox = make({ handle, alreadyDone: { constraint: 'missing' } })
      await expect(inbox.receive(paid('a'), { signal: AbortSignal.abort(BROKEN) })).rejects.toBe(BROKEN)
      await expect(inbox.receive(paid('a'))).rejects.toThrow('missing')
      expect(ran).toEqual([])
    })
  }

  // A pool of pg has a timer for each idle connection.
  if (name === 'memory') {
    test('no timer outlives a call', async () => {
      // Other test files run in this process too, and their consumers may still set timers.
      const ours = new AsyncLocalStorage<true>()
      const inbox = ours.run(true, () =>
        make({ whenFailed: 'store', handleBatch }, { onEvent: undefined, quiet: true }),
      )
      await ours.run(true, () => inbox.drain())
      failing.add('b')
      const timers: { timer: { _destroyed?: boolean }; stack: string }[] = []
      const hook = createHook({
        init(_id, type, _trigger, timer) {
          // The summary of repeated warnings only prints, and holds no process.
          const stack = /Timeout|Immediate/.test(type) && ours.getStore() ? String(new Error('here').stack) : ''
          if (/domain.inbox/.test(stack) && !stack.includes('warning-throttle.ts')) timers.push({ timer, stack })
        },
      }).enable()
      await ours.run(true, async () => {
        await inbox.receiveAll([paid('a'), paid('b'), paid(''), paid('c', { deliveryCount: 1 })])
        await scene.inbox.hasten('billing')
        await inbox.drain()
      })
      hook.disable()
      ours.disable()
      expect(timers.length).toBeGreaterThan(0)
      expect(timers.filter(({ timer }) => timer._destroyed !== true).map(({ stack }) => stack)).toEqual([])
    })
  }

  test('a body that is not read yet and headers without names are refused, and leave no mark', async () => {
    const response = () => new Response('{"cents":5}')
    for (const body of [response().text(), response().body, response(), () => '{}']) {
      await expect(make().receive(paid('a', { body }))).rejects.toThrow('body of a message takes')
    }
    for (const headers of [new Headers({ 'eo-id': 'a' }), new Map(), [{ 'eo-id': 'a' }]]) {
      await expect(make().receive({ headers: headers as never, body: '{}' })).rejects.toThrow('Object.fromEntries')
    }
    expect(await make().receive(paid('a', { body: { arrayBuffer: 1 } }))).toEqual({ outcome: 'applied' })
  })

  test('drain ends although a message that uses up no attempt is due again at once', async () => {
    let tries = 0
    const decode = async () => {
      tries += 1
      if (tries < 10) throw new TypeError('fetch failed')
    }
    const claimDue: typeof scene.inbox.claimDue = (options) =>
      scene.inbox.hasten('billing').then(() => scene.inbox.claimDue(options))
    const inbox = make({ whenFailed: 'store', decode }, storeWith({ claimDue }))
    await inbox.receive(paid('a'))
    await inbox.drain()
    expect(await waiting()).toMatchObject([{ messageId: 'a', attempts: 0, claimed: false }])
  })

  test('wrong options and members of a message are refused by name', async () => {
    expect(() => make({ source: {} } as never)).toThrow('inbox: unknown option "source"')
    expect(() => make({ whenFailed: 'skip' } as never)).toThrow('whenFailed')
    await expect(make().receive({ messageId: 'a', body: '' } as never)).rejects.toThrow('"messageId"')
    await expect(make().receive(paid('a', { orderingKey: Buffer.from('k') as never }))).rejects.toThrow('orderingKey')
    expect(await make().receiveAll([])).toEqual([])
  })
})

test("a handler's queries on a guarded pool roll back with it, and an erasure finds the waiting message", async () => {
  const database = await migratedDatabase()
  const pool = guardedPool(new pg.Pool({ connectionString: database.url, max: 1 }))
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query('create table invoices (id text)')
  const once = createOnce({ store: postgres(pool), quiet: true })
  const inbox = once.inbox({
    name: 'billing',
    whenFailed: 'store',
    concurrency: 1,
    async handle({ message }) {
      await pool.query('insert into invoices values ($1)', [message.id])
      if (message.id === 'b') throw BROKEN
    },
  })
  const receipts = await inbox.receiveAll([paid('a'), paid('b', { body: { customer: 'ann' } }), paid('a')])
  expect(outcomes(receipts)).toEqual(['applied', 'waiting', 'duplicate'])
  expect((await pool.query('select id from invoices')).rows).toEqual([{ id: 'a' }])
  const messages = { field: 'customer', value: 'ann' }
  const { left } = await once.admin.erase({ messages }, { actor: 'bob', reason: 'asked' })
  expect(left).toMatchObject([{ of: 'inbox' }])
})
