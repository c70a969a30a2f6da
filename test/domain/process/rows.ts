/** The claims about the rows of processes that hold on every store. */
import { hostname } from 'node:os'
import { expect, onTestFinished } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { sampleNow, writeRow } from '../../support/process-rows.ts'
import { UNTIL } from '../../support/scenes/list.ts'

export function onceOn(store: object, options: object = {}): LiveOnce<unknown> {
  const once = createOnce({ store: store as Store<unknown>, quiet: true, ...options })
  onTestFinished(() => once.close())
  return once
}

export function routeOn(
  once: LiveOnce<unknown>,
  handle: () => unknown = () => {},
  options: object = {},
): (key: string, body?: string) => Promise<Response> {
  const route = idempotency(once, { operation: 'POST /orders', scope: () => 'MARKER-tenant', ...options }, async () => {
    await handle()
    return new Response('MARKER-response', { status: 201 })
  })
  return (key: string, body = 'MARKER-body') =>
    route(new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': key }, body }))
}

export async function countsEveryPart(store: object, options: object = {}): Promise<void> {
  const once = onceOn(store, options)
  const post = routeOn(once)
  for (const body of ['MARKER-1', 'MARKER-1', 'MARKER-2']) await post('MARKER-key-of-an-order', body)
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  const ended = new Set<string>()
  const onEvent = ({ event }: { event: string }) => void ended.add(event)
  const kind = once.define('pay', { handler: () => 'MARKER-result' })
  await kind.start({ scope: 'MARKER-tenant', key: 'MARKER-key-of-a-job', payload: 'MARKER-payload' })
  await once.transaction({ scope: 'MARKER-tenant', key: 'MARKER-key-of-a-call', payload: null }, async ({ outbox }) => {
    await outbox.add({ topic: 'paid', orderingKey: 'MARKER-order', payload: 'MARKER-payload' })
  })
  await once.worker({ kinds: [kind], onEvent }).start()
  await once.relay({ broker, onEvent }).start()
  await once.consumer({ name: 'billing', source: broker.source('orders'), handle() {}, onEvent }).start()
  await expect.poll(() => [...ended], UNTIL).toEqual(expect.arrayContaining(['completed', 'published', 'applied']))

  await sampleNow(once)
  const [first, ...others] = await once.admin.processes()
  expect(others).toEqual([])
  expect(first).toMatchObject({ host: hostname(), pid: process.pid })
  expect(first?.parts).toMatchObject([
    { part: 'consumer', name: 'billing', counts: { applied: 1 }, queue: { name: 'orders', ready: 0, consumers: 1 } },
    { part: 'worker', name: 'pay', state: 'running', counts: { completed: 1 } },
    { part: 'relay', name: '', counts: { published: 1 } },
    { part: 'route', name: 'POST /orders', counts: { requests: 3, replayed: 1, refused: 1 } },
  ])
  expect(JSON.stringify(first)).not.toContain('MARKER')

  await post('MARKER-key-of-another-order')
  await sampleNow(once)
  const newest = await once.admin.processes()
  expect(newest.map(({ id, parts }) => [id, parts.map(({ counts }) => counts)])).toEqual([
    [first?.id, [{}, {}, {}, { requests: 1 }]],
  ])
  expect(await once.admin.processes({ historyMs: 3_600_000 })).toHaveLength(2)
}

export async function forgetsOldRows(store: object, advance: (ms: number) => unknown): Promise<void> {
  const { admin } = onceOn(store)
  const hosts = async (historyMs?: number) => (await admin.processes({ historyMs })).map(({ host }) => host)
  await writeRow(store, { host: 'oldest' })
  await advance(5 * 3_600_000)
  await writeRow(store, { host: 'stopped' })
  expect(await hosts(21_600_000)).toEqual(['stopped', 'oldest'])
  await advance(2 * 3_600_000)
  await writeRow(store, { host: 'running' })
  expect(await hosts()).toEqual(['running'])
  const stored = await (await (store as Store<unknown>).processes?.())?.read(86_400_000, 10)
  expect(stored?.map(({ ageMs }) => Math.round(ageMs / 3_600_000))).toEqual([0, 2])
}
