/** Loops and timers that are started inside a request serve other requests, so they get none of its async context. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { expect, onTestFinished, test } from 'vitest'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { currentWork, workInTransaction } from '../../../src/domain/transaction/current-work.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { detached } from '../../../src/shared/detach-async-context.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { FAILED, fresh } from './joined-claims.ts'

const tenant = new AsyncLocalStorage<string>()
const add = (once: LiveOnce<MemoryTx>) =>
  once.transaction(fresh(), ({ outbox }) => outbox.add({ topic: 'a', payload: 1 }))

async function started(part: { start(): Promise<void>; stop(): Promise<void> }): Promise<void> {
  onTestFinished(() => part.stop())
  await part.start()
}

/** Each starts a loop that calls `look`, and returns the call that gives it work. */
const LOOPS: Record<string, (once: LiveOnce<MemoryTx>, look: () => null) => Promise<() => unknown>> = {
  async worker(once, look) {
    const kind = once.define('look', { handler: look })
    await started(once.worker({ kinds: [kind] }))
    return () => kind.start(fresh())
  },
  async schedule(once, look) {
    const kind = once.define('look', { handler() {} })
    await started(once.schedule('look', { kind, payload: null, everyMs: 1_000, catchUp: 'last', onEvent: look }))
    return () => {}
  },
  async relay(once, look) {
    await started(once.relay({ broker: memoryBroker(), onEvent: look }))
    return () => add(once)
  },
  async consumer(once, look) {
    const broker = memoryBroker()
    broker.queue('all', { topics: ['#'] })
    await started(once.consumer({ name: 'look', source: broker.source('all'), handle() {}, onEvent: look }))
    return () => started(once.relay({ broker })).then(() => add(once))
  },
  async listener(once, look) {
    const listeners = await once.listen({ look: { topics: ['a'], job: once.define('look', { handler: look }) } })
    onTestFinished(() => listeners.stop())
    return () => add(once)
  },
}

test.for(Object.entries(LOOPS))('a %s that a failed request has started has no context of it', async ([, start]) => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const seen: unknown[] = []
  let feed: (() => unknown) | undefined
  const look = () => {
    seen.push(tenant.getStore() ?? currentWork())
    return null
  }
  const work = async () => {
    feed = await start(once, look)
    throw FAILED
  }
  await expect(tenant.run('acme', () => once.transaction(fresh(), work))).rejects.toBe(FAILED)
  const before = seen.length
  await feed?.()
  await eventually('the loop has worked', () => seen.length > before)
  expect(seen.filter((context) => context !== undefined)).toEqual([])
})

test.for(Object.entries(LOOPS))(
  'a %s that is started outside a work has no context of its caller',
  async ([, start]) => {
    const once = createOnce({ store: memory(), quiet: true })
    const seen: unknown[] = []
    const look = () => (seen.push(tenant.getStore()), null)
    const feed = await tenant.run('acme', () => start(once, look))
    const before = seen.length
    await feed()
    await eventually('the loop has worked', () => seen.length > before)
    expect(seen.filter((context) => context !== undefined)).toEqual([])
  },
)

test('the handler of a runner that a failed request has started is not part of that request', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const options = { mode: 'run', scope: 'shop', key: () => 'order:7', horizonMs: 0 } as const
  const run = processor(once, options, () => workInTransaction() === undefined && tenant.getStore() === undefined)
  let deliver: (() => Promise<unknown>) | undefined
  const work = () => {
    deliver = AsyncResource.bind(() => run({ data: null, async moveToDelayed() {} }))
    throw FAILED
  }
  await expect(tenant.run('acme', () => once.transaction(fresh(), work))).rejects.toBe(FAILED)
  expect(await deliver?.()).toBe(true)
})

test('a context that one detached call enters does not reach another', () => {
  detached(() => tenant.enterWith('acme'))
  expect(detached(() => tenant.run('other', () => detached(() => tenant.getStore())))).toBeUndefined()
})
