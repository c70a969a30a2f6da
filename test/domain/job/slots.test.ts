/** The slots of a worker: when they are free, and how kinds share them. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createOnce, type LiveOnce, type WorkerOptions } from '../../../src/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'

function gate() {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { open, opened }
}

async function started(once: LiveOnce<MemoryTx>, options: WorkerOptions<MemoryTx>) {
  const worker = once.worker({ pollMs: 60_000, stopTimeoutMs: 0, ...options })
  onTestFinished(() => worker.stop())
  await worker.start()
  return worker
}

const job = (key: string) => ({ scope: 'acme', key, payload: key })

/** Outcomes are stored only after `open`. */
function slowOutcomes() {
  const store = memory()
  const { open, opened } = gate()
  const complete = store.jobs.complete.bind(store.jobs)
  const completes = vi.spyOn(store.jobs, 'complete')
  completes.mockImplementation((...given) => opened.then(() => complete(...given)))
  return { store, once: createOnce({ store }), open, completes }
}

test('a first attempt reads no steps', async () => {
  const store = memory()
  const once = createOnce({ store })
  const steps = vi.spyOn(store.jobs, 'steps')
  const kind = once.define('mail', { handler: (op) => op.memo('one', () => 1) })
  await kind.start(job('a'))
  await (await started(once, { kinds: [kind] })).drain()
  expect(steps).not.toHaveBeenCalled()
  expect(await kind.run(job('a'))).toMatchObject({ replayed: true, value: 1 })
})

test('the next job starts while an outcome is on its way, and drain, stop and health still count that job', async () => {
  const { once, open, completes } = slowOutcomes()
  const kind = once.define('mail', { handler: () => 1 })
  for (const key of ['a', 'b', 'c']) await kind.start(job(key))
  const worker = await started(once, { kinds: [kind], concurrency: 1, stopTimeoutMs: 60_000 })
  await eventually('all handlers have ended', () => completes.mock.calls.length === 3)
  expect(worker.health().running).toBe(1)
  await expect(worker.drain({ timeoutMs: 0 })).rejects.toThrow('still had work')
  const stopped = worker.stop().then(() => once.admin.unfinished({ states: ['processing'] }))
  open()
  expect(await stopped).toEqual([])
  expect(worker.health().running).toBe(0)
})

test('a drain that times out names a worker that was never started', async () => {
  const { once } = slowOutcomes()
  const worker = once.worker({ kinds: [once.define('mail', { handler: () => 1 })] })
  await expect(worker.drain({ timeoutMs: 0 })).rejects.toThrow('had not been started')
})

test('drain waits for the run of latest that was behind an outcome on its way', async () => {
  const { once, open, completes } = slowOutcomes()
  const seen: string[] = []
  const kind = once.define('index', { handler: (_op, name: string) => void seen.push(name) })
  const worker = await started(once, { kinds: [kind], concurrency: 1 })
  await kind.start({ ...job('a'), payload: 'old' }, { whenExists: 'latest' })
  await eventually('its handler has ended', () => completes.mock.calls.length === 1)
  await kind.start({ ...job('a'), payload: 'new' }, { whenExists: 'latest' })
  const drained = worker.drain()
  setImmediate(open)
  await drained
  expect(seen).toEqual(['old', 'new'])
})

test('a full kind runs no more than its concurrency, lets other kinds pass, and makes the worker ask for no job of it', async () => {
  const store = memory()
  const once = createOnce({ store })
  const { open, opened } = gate()
  const count = { running: 0, most: 0, exports: 0, mails: 0 }
  const handler = async () => {
    count.running += 1
    count.most = Math.max(count.most, count.running)
    await opened
    count.running -= 1
    count.exports += 1
  }
  const older = once.define('export', { handler })
  const exports = once.define('export', { version: 2, handler, earlier: { 1: handler }, concurrency: 2 })
  const mails = once.define('mail', { handler: () => void count.mails++ })
  for (let n = 0; n < 20; n++) await (n % 2 === 0 ? older : exports).start(job(`export ${n}`))
  for (let n = 0; n < 20; n++) await mails.start(job(`mail ${n}`))
  const claimDue = store.jobs.claimDue.bind(store.jobs)
  const askedWhileFull = new Set<string>()
  vi.spyOn(store.jobs, 'claimDue').mockImplementation((kinds, ...rest) => {
    if (count.running === 2) for (const { kind } of kinds) askedWhileFull.add(kind)
    return claimDue(kinds, ...rest)
  })
  const worker = await started(once, { kinds: [exports, mails], concurrency: 5 })
  await eventually('two exports run', () => count.running >= 2)
  expect(count.most).toBe(2)
  await mails.start(job('the last mail'))
  await eventually('the mails are sent', () => count.mails === 21)
  expect(count).toMatchObject({ running: 2, exports: 0 })
  expect([askedWhileFull.has('mail'), askedWhileFull.has('export')]).toEqual([true, false])
  open()
  await worker.drain()
  expect(count).toMatchObject({ most: 2, exports: 20 })
})

test('an idle kind with a concurrency of 1 does not keep other kinds from their slots', async () => {
  const once = createOnce({ store: memory() })
  const { open, opened } = gate()
  const rare = once.define('export', { handler: () => 1, concurrency: 1 })
  const mails = once.define('mail', { handler: () => opened })
  for (let n = 0; n < 10; n++) await mails.start(job(`mail ${n}`))
  const worker = await started(once, { kinds: [rare, mails], concurrency: 5 })
  await eventually('all slots are used', () => worker.health().running === 5)
  open()
  await worker.drain()
})

test('the concurrency of a kind is checked', () => {
  const once = createOnce({ store: memory() })
  expect(() => once.define('mail', { handler: () => 1, concurrency: 0 })).toThrow(/concurrency/)
})
