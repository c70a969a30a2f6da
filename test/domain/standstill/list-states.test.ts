/** Each standstill is made with real relays, consumers and workers, and each store gives it the same name. */
import { describe, expect, type TestContext, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { LiveOp } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { hanging, inMemory, onPostgres, type Scene, sceneOn, UNTIL } from '../../support/scenes/list.ts'
import { sized } from '../../support/sized.ts'

const shows = ({ seen }: Scene, ...lines: string[]) =>
  vi.waitFor(async () => expect(await seen()).toEqual(lines), UNTIL)
const fail = () => Promise.reject(new RangeError('private'))
const job = (key: string) => ({ scope: 'acme', key, payload: null })
const HOUR_MS = 3_600_000

type Stores = readonly (readonly [string, (context: TestContext) => Promise<Scene>])[]

const inQuickRun = async (): Promise<Stores> => [
  ['memory', inMemory],
  ['PostgreSQL', onPostgres],
]

/** The quick run does not load the driver. */
async function onMongo(): Promise<Stores> {
  const { sharedMongo, sharedShards } = await import('../../support/mongodb.ts')
  const { mongoHarness } = await import('../../support/harnesses/mongodb.ts')
  if (sharedMongo === undefined) return await inQuickRun()
  return Object.entries({
    MongoDB: mongoHarness(sharedMongo),
    ...sized({}, {}, { 'MongoDB behind mongos': mongoHarness(sharedShards) }),
  }).map(([name, harness]) => [
    name,
    async ({ onTestFinished }) => {
      const opened = await harness.open()
      onTestFinished(() => opened.close())
      return sceneOn(opened.store)
    },
  ])
}

// Tests that run one after the other share the collections, which cost more than most tests.
describe.for(await sized(inQuickRun, onMongo)())(
  'standstills in %s',
  { concurrent: sized(true, false) },
  ([, open]) => {
    test('events wait for a relay, then for a queue, and stop their key', async (context) => {
      const scene = await open(context)
      await scene.add('packed o-1', 'packed o-2')
      expect(await scene.seen(HOUR_MS)).toEqual([])
      await shows(scene, 'no-relay 2 packed o-1')
      const broker = memoryBroker()
      broker.queue('billing', { topics: ['paid'] })
      const relay = scene.once.relay({ broker })
      context.onTestFinished(() => relay.stop())
      await relay.start()
      await shows(scene, 'no-queue 2 packed o-1')
      await scene.add('paid o-2', 'paid o-2', 'paid o-3')
      await shows(scene, 'key-stopped 2 packed o-2', 'no-queue 2 packed o-1')
    })

    test('a backlog is listed only if its relay publishes nothing between two looks', async (context) => {
      const scene = await open(context)
      const { outbox } = scene.store
      await scene.add('a', 'a', 'a', 'a', 'b')
      const taken = await outbox.acquire(0, crypto.randomUUID(), HOUR_MS)
      const real = await scene.store.inspector?.()
      if (taken.kind !== 'acquired' || real === undefined) throw new Error('no lane or no inspector')
      await shows(scene, 'relay-stalled 1 b -', 'relay-stalled 4 a -')
      const seqs = (await outbox.read(0, [], 5, 1_000_000)).rows.map(({ seq }) => seq)
      const [, , refused = 0, silent = 0, large = 0] = seqs
      const standstills: typeof real.standstills = async (of, question) => {
        if (of === 'outbox')
          await outbox.settle(taken.lease, HOUR_MS, seqs.splice(0, 1), { history: false, progress: true })
        return await real.standstills(of, question)
      }
      expect(await sceneOn({ ...scene.store, inspector: async () => ({ ...real, standstills }) }).seen()).toEqual([])
      await outbox.park(taken.lease, HOUR_MS, [
        { seq: refused, reason: 'refused', error: 'full', delayMs: HOUR_MS, counts: true },
        { seq: silent, reason: 'unconfirmed', error: 'silent', delayMs: HOUR_MS, counts: true },
      ])
      await outbox.quarantine(taken.lease, HOUR_MS, [
        { seq: large, reason: 'invalid', error: 'large', stopsKey: false },
      ])
      await shows(scene, 'broker-refuses 1 a -', 'quarantined 1 b -', 'unconfirmed 1 a -')
    })

    test('deliveries wait for a handler, a retry, an earlier message and their consumer', async (context) => {
      const scene = await open(context)
      const broker = memoryBroker()
      broker.queue('billing', { topics: ['#'] })
      const relay = scene.once.relay({ broker })
      const consumer = scene.once.consumer({
        name: 'billing',
        source: broker.source('billing'),
        orderBy: true,
        backoff: { minMs: HOUR_MS, maxMs: HOUR_MS },
        handlers: { paid: () => {}, sent: fail },
      })
      context.onTestFinished(() => relay.stop().then(() => consumer.stop()))
      await scene.add('packed o-1', 'paid o-1', 'paid o-1', 'sent o-2', 'paid o-2', 'paid o-3')
      await Promise.all([relay.start(), consumer.start()])
      const stopped = ['key-stopped 1 sent o-2', 'key-stopped 2 packed o-1']
      await shows(scene, 'handler-fails 1 sent o-2', ...stopped, 'no-handler 1 packed o-1')
      await consumer.stop()
      await scene.store.inbox.hasten('billing')
      await shows(scene, ...stopped, 'no-consumer 1 sent o-2', 'no-handler 1 packed o-1')
    })

    test('an absent listener and a hanging one are listed, each with its own state', async (context) => {
      const scene = await open(context)
      await (await scene.once.listen({ gone: { topics: ['paid'], handle: () => {} } })).stop()
      const listeners = await scene.once.listen({
        slow: { topics: ['paid'], handle: ({ now }) => now().then(() => never) },
      })
      context.onTestFinished(() => listeners.stop())
      const never: Promise<void> = hanging(context)
      await scene.add('paid o-1', 'paid o-1')
      const session = open === onPostgres ? [expect.stringMatching(/^transaction-hangs 1 consumer or listener/)] : []
      await shows(scene, 'handler-hangs 1 paid o-1', 'no-consumer 2 paid o-1', ...session)
      expect(await scene.seen(HOUR_MS)).toEqual([])
    })

    test('due jobs are listed without a worker, but not behind a busy one, whose hanging call is', async (context) => {
      const scene = await open(context)
      const pay = scene.once.define('pay', {
        handler: (op) => op.effect('charge', { request: null, delivery: 'keyed', call: () => never }),
      })
      const mail = scene.once.define('mail', { handler: fail })
      const worker = scene.once.worker({ kinds: [pay, mail], concurrency: 1 })
      context.onTestFinished(() => worker.stop())
      const never: Promise<void> = hanging(context)
      await pay.start(job('later'), { delayMs: HOUR_MS })
      await pay.start(job('p-1'))
      await vi.waitFor(async () => expect(await scene.seen(2)).toEqual(['no-worker 1 pay p-1']), UNTIL)
      await pay.start(job('p-2'))
      await mail.start(job('m-1'))
      await shows(scene, 'no-worker 1 mail m-1', 'no-worker 2 pay p-1')
      await worker.start()
      await shows(scene, 'call-hangs 1 pay p-1')
      expect(await scene.seen(HOUR_MS)).toEqual([])
    })

    test('a job that hangs outside a call is listed if another job waits', async (context) => {
      const scene = await open(context)
      const pack = scene.once.define('pack', { handler: () => never })
      const worker = scene.once.worker({ kinds: [pack], concurrency: 1 })
      context.onTestFinished(() => worker.stop())
      const never: Promise<void> = hanging(context)
      await Promise.all([pack.start(job('p-1')), worker.start()])
      await shows(scene)
      await pack.start(job('p-2'))
      await shows(scene, 'job-hangs 1 pack p-1')
    })

    test('a request and a job that hang after a successful call are listed', async (context) => {
      const scene = await open(context)
      const handler = (op: LiveOp<unknown>) =>
        op.effect('charge', { request: null, delivery: 'keyed', call: async () => 1 }).then(() => never)
      const pay = scene.once.define('pay', { handler })
      const worker = scene.once.worker({ kinds: [pay] })
      const running = scene.once.run(job('o-1'), handler)
      context.onTestFinished(() => running.then(() => worker.stop()))
      const never: Promise<void> = hanging(context)
      await Promise.all([pay.start(job('p-1')), worker.start()])
      await shows(scene, 'hangs-after-call 1 - o-1', 'hangs-after-call 1 pay p-1')
      expect(await scene.seen(HOUR_MS)).toEqual([])
    })

    test('a request whose call gets 401 is listed until a retry succeeds', async (context) => {
      const { once, seen } = await open(context)
      const pay = (call: () => Promise<number>) =>
        once.run(job('o-1'), (op) => op.effect('charge', { request: null, delivery: 'keyed', patienceMs: 0, call }))
      await expect(pay(() => Promise.reject(Object.assign(new Error('wrong key'), { status: 401 })))).rejects.toThrow()
      expect(await seen()).toEqual(['call-fails 1 - o-1'])
      expect(await seen(HOUR_MS)).toEqual([])
      await pay(async () => 1)
      expect(await seen()).toEqual([])
    })

    test('a finishing job that gave up before any effect needs its caller, a refused request does not', async (context) => {
      const { once, seen } = await open(context)
      let status = 401
      const call = async () => new Response(null, { status })
      const pay = (op: LiveOp<unknown>) =>
        op.effect('charge', { request: null, delivery: 'keyed', patienceMs: 0, call, keep: () => null })
      const kind = once.define('pay', { handler: pay, failuresMax: 1 })
      const route = idempotency(
        once,
        { operation: 'POST /', scope: () => 'acme', mode: 'run', finish: { job: kind, payload: () => null } },
        async (_request, { op }) => {
          const decline = async () => new Response(null, { status: 402 })
          await op?.effect('charge', { request: null, delivery: 'keyed', call: decline }).catch(() => {})
          return new Response(null, { status: 403 })
        },
      )
      const post = { method: 'POST', headers: { 'idempotency-key': crypto.randomUUID() } }
      expect((await route(new Request('http://127.0.0.1/', post))).status).toBe(403)
      await expect(once.run(job('o-1'), pay)).rejects.toThrow()
      const worker = once.worker({ kinds: [kind] })
      context.onTestFinished(() => worker.stop())
      await worker.start()
      const listsAfterFinish = async () => {
        const act = { actor: 'ann', reason: 'as advised' }
        await once.admin.finish({ scope: 'acme', key: 'o-1' }, { job: 'pay', payload: null }, act)
        await worker.drain()
        return [await seen(), (await once.admin.unfinished()).map(({ key }) => key)]
      }
      expect(await listsAfterFinish()).toEqual([['needs-caller 1 finish:pay o-1'], ['o-1']])
      status = 200
      expect(await listsAfterFinish()).toEqual([[], []])
    })

    test('a failing job and a half-done request are listed, a request that did nothing is not', async (context) => {
      const { once, seen } = await open(context)
      const mail = once.define('mail', { handler: fail })
      const worker = once.worker({ kinds: [mail] })
      context.onTestFinished(() => worker.stop())
      await expect(once.run(job('nothing'), fail)).rejects.toThrow()
      const half = once.run(job('half'), (op) =>
        op.effect('charge', { request: null, delivery: 'keyed', call: async () => 1 }).then(fail),
      )
      await expect(half).rejects.toThrow()
      await Promise.all([mail.start(job('m-1')), worker.start()])
      const expected = ['job-fails 1 mail m-1', 'needs-caller 1 - half']
      await vi.waitFor(async () => expect(await seen()).toEqual(expected), UNTIL)
    })
  },
)

test('a store without an inspector is reported as unread', async () => {
  const { store } = await inMemory()
  Reflect.deleteProperty(store, 'inspector')
  expect(await sceneOn(store).seen()).toEqual(Array(5).fill('this store has no inspector'))
})
