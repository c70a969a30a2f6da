/** The claims about `kind.start` inside a work that hold on every store. */
import { randomBytes, randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { idempotency, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { github } from '../../../src/adapters/webhooks/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { defineKind } from '../../../src/domain/job/define/define-kind.ts'
import type { Signals } from '../../../src/domain/job/wait/kind-methods.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import {
  createOnce,
  currentOutbox,
  type Job,
  type LiveKind,
  type LiveOnce,
  type OnceOptions,
  outside,
  rejected,
  unprocessable,
  type Warning,
} from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import { githubPost, SECRET } from '../../support/http/signers.ts'
import { QUICK } from '../../support/scenes/inbox.ts'

export const FAILED: Error = new Error('a later step fails')
export const fresh = (): Job<null> => ({ scope: 'shop', key: randomUUID(), payload: null })

interface Shop<Tx> {
  readonly once: LiveOnce<Tx>
  readonly pay: LiveKind<Tx, unknown, unknown>
  readonly job: (key: string, payload?: unknown) => Job<unknown>
  readonly warned: (code: string) => string[]
  /** The payloads of all jobs that were stored, after a worker has run them. */
  readonly payments: () => Promise<unknown[]>
}

export function shopOn<Tx>(store: Store<Tx>, options: Partial<OnceOptions<Tx>> = {}): Shop<Tx> {
  const warnings: Warning[] = []
  const once = createOnce({ store, onEvent: (warning) => warnings.push(warning), ...options })
  const scope = randomUUID()
  const paid: unknown[] = []
  const pay = once.define(`pay-${scope}`, { handler: (_op, payload: unknown) => void paid.push(payload) })
  const job = (key: string, payload: unknown = key) => ({ scope, key, payload })
  return {
    once,
    pay,
    job,
    warned: (code: string) => warnings.filter((warning) => warning.code === code).map(({ message }) => message),
    async payments() {
      const worker = once.worker({ kinds: [pay] })
      await worker.start()
      await worker.drain()
      await worker.stop()
      return paid.toSorted((one, other) => JSON.stringify(one).localeCompare(JSON.stringify(other)))
    },
  }
}

const request = (key?: string) =>
  new Request('http://shop.test/orders', { method: 'POST', headers: key ? { 'idempotency-key': key } : {} })

function route<Tx>({ once }: Shop<Tx>, handler: () => Promise<number>) {
  const options = { scope: () => 'shop', operation: 'POST /orders', required: false, onError() {} }
  return idempotency(once, options, async () => new Response(null, { status: await handler() }))
}

function hook<Tx>({ once }: Shop<Tx>, handler: () => Promise<unknown>) {
  const endpoint = webhook(
    once,
    { from: github({ secrets: SECRET }), onError() {} },
    async () => void (await handler()),
  )
  const post = githubPost(randomUUID(), 'push', '{}')
  return () => endpoint(new Request('http://shop.test/hook', { method: 'POST', ...post }))
}

async function consume<Tx>({ once }: Shop<Tx>, handle: () => Promise<unknown>): Promise<void> {
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  const message = { id: randomUUID(), topic: 'a', orderingKey: null, payload: '1', contentType: 'application/json' }
  broker.openPublisher({ publishTimeoutMs: 5_000 }).publish({ ...message, headers: {}, createdAtMs: 0 }, () => {})
  const events: string[] = []
  const source = broker.source('orders')
  const consumer = once.consumer({ name: 'c', source, ...QUICK, handle, onEvent: ({ event }) => events.push(event) })
  await consumer.start()
  await eventually('the message has ended', () => events.includes('applied') || events.includes('quarantined'))
  await consumer.stop()
}

const twice = (call: () => Promise<unknown>) => call().then(call, call)

/** Each runs `work`, which fails the first time, until it has succeeded. */
const WORKS: Record<string, <Tx>(shop: Shop<Tx>, work: () => Promise<number>) => Promise<unknown>> = {
  'once.transaction': ({ once }, work, operation = fresh()) => twice(() => once.transaction(operation, work)),
  'a chunk': ({ once }, work, name = randomUUID()) => twice(() => once.chunk({ scope: 'shop', name }, work)),
  'op.transaction': ({ once }, work, operation = fresh()) =>
    twice(() => once.run(operation, (op) => op.transaction('order', work))),
  'a route': (shop, work, key = randomUUID()) => twice(() => route(shop, work)(request(key))),
  'a route without a key': (shop, work) => twice(() => route(shop, work)(request())),
  'a webhook': (shop, work) => twice(hook(shop, work)),
  'a consumer': consume,
  async 'a listener'({ once }, handle) {
    const topic = randomUUID()
    const events: string[] = []
    const listeners = await once.listen({
      [`on-${topic}`]: { topics: [topic], backoff: QUICK.backoff, handle, onEvent: ({ event }) => events.push(event) },
    })
    await once.transaction(fresh(), ({ outbox }) => outbox.add({ topic, payload: 1 }))
    await eventually('the listener has run', () => listeners.drain().then(() => events.includes('applied')))
    await listeners.stop()
  },
}

export function joinedClaims<Tx>(store: Store<Tx>): void {
  test.for(Object.entries(WORKS))('the job of a failed attempt of %s does not exist', async ([, run]) => {
    const shop = shopOn(store)
    let orders = 0
    await run(shop, async () => {
      orders += 1
      await shop.pay.start(shop.job(`order ${orders}`))
      if (orders === 1) throw FAILED
      return 200
    })
    expect(await shop.payments()).toEqual(['order 2'])
  })

  test('a webhook that starts a job still answers 200', async () => {
    const shop = shopOn(store)
    expect((await hook(shop, () => shop.pay.start(shop.job('a')))()).status).toBe(200)
  })

  const keys = { current: 'k1', keys: { k1: randomBytes(32) } }
  test.for([{}, { encryption: keys, secrets: keys }])(
    'start answers as it does outside a work (%#)',
    async (options) => {
      const { once, pay, job, payments } = shopOn(store, options)
      const starts = (key: string) => [
        pay.start(job(key)),
        pay.start(job(key)),
        pay.start(job(key, 'other')).catch(({ code }) => code),
        pay.start(job(key, 'second'), { whenExists: 'replace' }),
        pay.start(job(key, 'third'), { whenExists: 'keepTime' }),
        pay.start(job(key, 'third')),
        pay.start(job(key, `last of ${key}`), { whenExists: 'latest' }),
        pay.start(job(`${key} 2`, 'first'), { whenExists: 'latest' }),
        pay.start(job(`${key} 2`), { whenExists: 'latest' }),
      ]
      await pay.start(job('old'))
      const { value } = await once.transaction(fresh(), () => Promise.all([...starts('new'), ...starts('old')]))
      const later = [
        'exists',
        'IDEMPOTENCY_KEY_REUSED',
        'replaced',
        'replaced',
        'exists',
        'replaced',
        'started',
        'replaced',
      ]
      expect(value).toEqual(['started', ...later, 'exists', ...later])
      expect(await payments()).toEqual(['last of new', 'last of old', 'new 2', 'old 2'])
    },
  )

  test('a start that is not awaited commits or rolls back with the work, and has the payload of its call', async () => {
    const { once, pay, job, payments } = shopOn(store)
    const operation = fresh()
    const work = (key: string) => () => {
      const payload = [key]
      void pay.start(job(key, payload))
      payload.pop()
      if (key === 'failed') throw FAILED
    }
    await expect(once.transaction(operation, work('failed'))).rejects.toBe(FAILED)
    await once.transaction(operation, work('committed'))
    expect((await once.transaction(operation, work('duplicate'))).replayed).toBe(true)
    expect(await payments()).toEqual([['committed']])
  })

  test('an expired key is kept or refused inside the transaction', async () => {
    const { once, job } = shopOn(store)
    const old = (key: string) => ({ ...job(key), madeAt: new Date(0) })
    const keep = once.define('keep', { handler() {}, whenExpired: 'keep' })
    const refuse = once.define('refuse', { handler() {}, whenExpired: 'refuse' })
    const failing = once.transaction(fresh(), () => keep.start(old('a')).then(() => Promise.reject(FAILED)))
    await expect(failing).rejects.toBe(FAILED)
    await once.transaction(fresh(), async () => {
      await expect(refuse.start(old('b'))).rejects.toMatchObject({ code: 'KEY_EXPIRED' })
      await keep.start(old('c'))
    })
    const states = ['a', 'b', 'c'].map(async (key) => (await once.admin.show({ scope: job(key).scope, key }))?.state)
    expect(await Promise.all(states)).toEqual([undefined, undefined, 'parked'])
  })

  test('workers are woken after the commit, when they can see the job', async () => {
    const { once, job } = shopOn(store)
    let notifications = 0
    const kind = defineKind(engineOf<Tx>('test', once), { notify: () => notifications++, notifySoon() {} }, 'wake', {
      handler() {},
    })
    const { value } = await once.transaction(fresh(), () => kind.start(job('a')).then(() => notifications))
    expect([value, notifications]).toEqual([0, 1])
  })

  const REFUSALS: Record<string, (shop: Shop<Tx>, start: () => Promise<unknown>) => Promise<unknown>> = {
    'rejected()': ({ once }, start) => once.transaction(fresh(), () => start().then(() => rejected('no'))),
    'a 422': (shop, start) => route(shop, () => start().then(() => 422))(request(randomUUID())),
    'a 401': (shop, start) => route(shop, () => start().then(() => 401))(request(randomUUID())),
    'a 422 without a key': (shop, start) => route(shop, () => start().then(() => 422))(request()),
    'unprocessable()': (shop, start) => consume(shop, () => start().then(() => Promise.reject(unprocessable('no')))),
    'an empty chunk': ({ once }, start) =>
      once.chunk({ scope: 'shop', name: randomUUID() }, () => start().then(() => undefined)),
  }
  const ROLLBACKS: typeof REFUSALS = {
    ...REFUSALS,
    'a 500': (shop, start) => route(shop, () => start().then(() => 500))(request(randomUUID())),
    'an error': ({ once }, start) =>
      once.transaction(fresh(), () => start().then(() => Promise.reject(FAILED))).catch(String),
  }
  test.for(Object.entries(ROLLBACKS))('after %s, a work leaves no job, signal, cancel or event', async ([, refuse]) => {
    const shop = shopOn(store)
    const { pay, job } = shop
    await pay.start(job('waiting'))
    const calls: (() => Promise<unknown>)[] = [
      () => pay.start(job('late')),
      () => pay.startMany([job('many')]),
      () => (pay as typeof pay & Signals<Tx>).signal(job('waiting'), 'paid', 1),
      () => pay.cancel(job('waiting')),
      () => currentOutbox().add({ topic: 'late', payload: null }),
      () => outside(() => pay.start(job('outside'))),
    ]
    const end = new Latch()
    let late: Promise<unknown>[] = []
    await refuse(shop, () => {
      late = calls.map((call) => end.wait().then(call).catch(String))
      return pay.start(job('early'))
    })
    end.open()
    const refused = expect.stringMatching(/was not sent.*outside\(\).*NOT_A_TRANSACTION/)
    expect(await Promise.all(late)).toEqual([...Array(5).fill(refused), 'started'])
    expect(await shop.payments()).toEqual(['outside', 'waiting'])
  })

  test('a start after the commit of its work commits by itself', async () => {
    const { once, pay, job, payments } = shopOn(store)
    let late: Promise<unknown> | undefined
    const ended: Promise<unknown> = once.transaction(fresh(), () => void (late = ended.then(() => pay.start(job('a')))))
    await ended
    expect([await late, await payments()]).toEqual(['started', ['a']])
  })

  test('a start in a step that is not a transaction commits by itself', async () => {
    const { once, pay, job, payments } = shopOn(store)
    const running = once.run(fresh(), (op) =>
      op.memo('a', () => pay.start(job('a')).then(() => Promise.reject(FAILED))),
    )
    await expect(running).rejects.toBe(FAILED)
    expect(await payments()).toEqual(['a'])
  })
}
