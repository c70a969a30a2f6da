/** `await using` ends each object that runs in the background. */
import { expect, test } from 'vitest'
import { createOnce, type LiveOnce } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { fakeProvider } from '../../tools/testing/provider/index.ts'

const kindOf = (once: LiveOnce<unknown>) => once.define('report', { handler: (_op, _payload: null) => null })

function ordersQueue() {
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  return broker.source('orders')
}

async function started<Part extends { start(): Promise<void> }>(part: Part): Promise<Part> {
  await part.start()
  return part
}

test.for<[string, (once: LiveOnce<unknown>) => Promise<AsyncDisposable>]>([
  ['a worker', (once) => started(once.worker({ kinds: [kindOf(once)] }))],
  ['once.work', (once) => (kindOf(once), once.work())],
  ['a relay', (once) => started(once.relay({ broker: memoryBroker() }))],
  ['a consumer', (once) => started(once.consumer({ name: 'billing', source: ordersQueue(), handle() {} }))],
  ['a listener', (once) => once.listen({ sales: { topics: ['ordered'], handle() {} } })],
  [
    'a schedule',
    (once) => started(once.schedule('nightly', { everyMs: 3_600_000, kind: kindOf(once), payload: null })),
  ],
])('%s stops at the end of its block', async ([, start]) => {
  await using once = createOnce({ store: memory(), quiet: true })
  {
    await using _part = await start(once)
    expect((await once.health()).parts).not.toEqual([])
  }
  expect((await once.health()).parts).toEqual([])
})

test('once closes at the end of its block, with its parts', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  {
    await using own = once
    kindOf(own)
    await own.work()
  }
  expect(await once.health()).toEqual({ ready: false, reason: 'CLOSING', parts: [] })
})

test('the fake provider stops at the end of its block', async () => {
  const provider = await fakeProvider()
  {
    await using own = provider
    expect((await fetch(own.url)).status).toBeGreaterThan(0)
  }
  await expect(fetch(provider.url)).rejects.toThrow('fetch failed')
})

test('a consumer whose start still waits for its broker ends quietly with its block', async () => {
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['order'] })
  broker.outage()
  let starting: Promise<void>
  {
    await using once = createOnce({ store: memory(), quiet: true })
    const consumer = once.consumer({ name: 'orders', source: broker.source('orders'), handle() {} })
    starting = consumer.start()
    await expect.poll(() => consumer.health().state).toBe('starting')
  }
  await expect(starting).resolves.toBeUndefined()
})
