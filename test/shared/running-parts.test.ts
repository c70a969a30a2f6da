/** The registry has each part from its start to its stop, and calls its hooks around the first and the last one. */
import { expect, test } from 'vitest'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { createOnce } from '../../src/index.ts'
import { memory, memoryBroker } from '../../tools/testing/index.ts'

function scene() {
  const once = createOnce({ store: memory(), quiet: true })
  const { registry } = engineOf('test', once)
  const broker = memoryBroker()
  broker.queue('all', { topics: ['#'] })
  const kind = once.define('mail', { handler() {} })
  const listed = () => registry.parts.map((part) => `${part.kind} ${part.name} ${part.state()}`)
  return { once, registry, broker, kind, listed }
}

test('each part is listed from its start to its stop', async () => {
  const { once, registry, broker, kind, listed } = scene()
  const parts = [
    once.worker({ kinds: [kind] }),
    once.schedule('nightly', { kind, payload: null, everyMs: 3_600_000 }),
    once.consumer({ name: 'billing', source: broker.source('all'), handle() {} }),
  ]
  expect(listed()).toEqual([])
  const starting = parts.map((part) => part.start())
  expect(listed()).toEqual(['worker mail starting', 'schedule nightly starting', 'consumer billing starting'])
  await Promise.all(starting)
  await once.listen({ audit: { topics: ['a'], job: kind }, search: { topics: ['a'], handle() {} } })
  expect(listed()).toEqual([
    'worker mail running',
    'schedule nightly running',
    'consumer billing running',
    'listeners audit,search running',
  ])
  await Promise.all(registry.parts.map((part) => part.stop()))
  expect(listed()).toEqual([])
})

test('a refused call changes no entry, and a relay that starts while it stops stays listed', async () => {
  const { once, registry, broker, kind, listed } = scene()
  const worker = once.worker({ kinds: [kind] })
  await expect(worker.start(...([{}] as never as []))).rejects.toThrow(TypeError)
  expect(listed()).toEqual([])
  await worker.start()
  await expect(worker.start()).rejects.toThrow(TypeError)
  await expect(worker.stop(...([{}] as never as []))).rejects.toThrow(TypeError)
  expect(listed()).toEqual(['worker mail running'])
  await worker.stop()
  const relay = once.relay({ broker })
  await relay.start()
  await Promise.all([relay.stop(), relay.start()])
  expect(registry.parts).toMatchObject([{ kind: 'relay' }])
  await relay.stop()
  expect(listed()).toEqual([])
})

test('the hooks run for the first start and the last stop, also if one of them throws', async () => {
  const { once, registry, kind } = scene()
  const calls: string[] = []
  registry.onFirstLoop(() => Promise.reject(new Error('broken')))
  registry.onFirstLoop(() => calls.push('first'))
  registry.onLastStop(async () => calls.push(await new Promise((resolve) => setImmediate(resolve, 'last'))))
  for (let round = 0; round < 2; round++) {
    const workers = [once.worker({ kinds: [kind] }), once.worker({ kinds: [kind] })]
    for (const worker of workers) await worker.start()
    for (const worker of workers) await worker.stop()
  }
  expect(calls).toEqual(['first', 'last', 'first', 'last'])
})
