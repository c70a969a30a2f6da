/** `once.close` stops every part, and the messages of the last handlers are still published. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { createOnce, type Warning } from '../../../src/index.ts'
import { memory, memoryBroker } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'

const fresh = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const LAST = { topic: 'last', payload: null }

function scene() {
  const warnings: Warning[] = []
  const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  const broker = memoryBroker()
  broker.queue('first', { topics: ['first'] })
  broker.queue('last', { topics: ['last'] })
  const kind = once.define('plain', { handler() {} })
  const handle = () => {}
  const starts = {
    worker: () => once.worker({ kinds: [kind] }).start(),
    schedule: () => once.schedule('nightly', { kind, payload: null, everyMs: 3_600_000 }).start(),
    relay: () => once.relay({ broker }).start(),
    consumer: () => once.consumer({ name: 'billing', source: broker.source('first'), handle }).start(),
    listeners: () => once.listen({ mail: { topics: ['first'], job: kind } }, { broker, brokerTopics: [] }),
  }
  return { once, broker, warnings, starts }
}

test.for(['relay', 'listeners'])('the %s publish what the handlers add while they finish', async (publisher) => {
  const { once, broker, warnings } = scene()
  let waiting = 0
  const { promise: finishing, resolve: finish } = Promise.withResolvers<void>()
  const held = () => {
    waiting += 1
    return finishing
  }
  const handle = async ({ outbox }: { readonly outbox: { add(message: typeof LAST): unknown } }) => {
    await held()
    await outbox.add(LAST)
  }
  const run = (wait?: () => Promise<void>) =>
    once.run(fresh(), async (op) => {
      await wait?.()
      await op.transaction('add', async ({ outbox }) => void (await outbox.add(LAST)))
    })
  // Runs must still start while the handlers finish.
  const kind = once.define('slow', { handler: async () => void (await held().then(() => run())) })
  if (publisher === 'relay') await once.relay({ broker }).start()
  else await once.listen({ mail: { topics: ['first'], handle } }, { broker, brokerTopics: [] })
  await once.worker({ kinds: [kind] }).start()
  await once.consumer({ name: 'billing', source: broker.source('first'), handle }).start()
  await kind.start(fresh())
  await once.transaction(fresh(), async ({ outbox }) => void (await outbox.add({ topic: 'first', payload: null })))
  const running = run(held)
  const handlers = publisher === 'relay' ? 3 : 4
  await eventually('all handlers wait', () => waiting === handlers)

  const closing = once.close()
  expect(await once.health()).toMatchObject({ ready: false, reason: 'CLOSING' })
  const isStopping = async () => (await once.health()).parts.some(({ state }) => state === 'stopping')
  await eventually('the stop has begun', isStopping)
  finish()
  await Promise.all([closing, running, once.close()])
  expect(await broker.source('last').depth?.(new AbortController().signal)).toMatchObject({ ready: handlers })
  expect(await once.health()).toEqual({ ready: false, reason: 'CLOSING', parts: [] })
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  expect(warnings.filter(({ code }) => code === 'close-timed-out')).toEqual([])
})

test.for(['worker', 'schedule', 'relay', 'consumer', 'listeners'] as const)(
  'a close at any moment of the start leaves no %s, and refuses the next',
  async (name) => {
    for (const ticks of [0, 3, 10, 30, 100, 300]) {
      const { once, broker, warnings, starts } = scene()
      const starting = Promise.allSettled([starts[name]()])
      for (let tick = 0; tick < ticks; tick++) await Promise.resolve()
      await once.close()
      await starting
      await expect(starts[name]()).rejects.toThrow('once.close() was called')
      expect((await once.health()).parts).toEqual([])
      expect((await once.relay({ broker }).health()).pending).toMatchObject({ relayAlive: false })
      expect(warnings).toEqual([])
    }
  },
)

test('a refused second start does not hide a starting worker from close', async () => {
  const store = memory()
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>()
  store.check = () => answered
  const once = createOnce({ store, quiet: true })
  const worker = once.worker({ kinds: [once.define('plain', { handler() {} })] })
  onTestFinished(() => worker.stop())
  const starts = [worker.start(), worker.start()]
  await expect(Promise.race(starts)).rejects.toThrow('is running')
  const closing = once.close()
  answer()
  await Promise.allSettled([closing, ...starts])
  expect(worker.health().state).toBe('stopped')
})

test('a wrong option closes nothing, and the name of a signal is not an option', async () => {
  const { once } = scene()
  await expect(once.close({ stopTimeoutMs: 1 } as never)).rejects.toThrow('timeoutMs')
  await expect(once.close({ timeoutMs: -1 })).rejects.toThrow('timeoutMs')
  expect(await once.health()).toEqual({ ready: true, reason: undefined, parts: [] })
  await once.close('SIGTERM' as never)
  expect(await once.health()).toMatchObject({ ready: false })
})
