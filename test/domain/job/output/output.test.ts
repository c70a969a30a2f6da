import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../../../src/index.ts'
import { inMemory, onPostgres } from '../../../support/books/places.ts'
import { eventually } from '../../../support/eventually.ts'
import { Latch } from '../../../support/http/latch.ts'
import { Follower, JOB, model, OutputScene, outputCases } from './output.cases.ts'

describe('on memory', () => outputCases(inMemory))

describe('on PostgreSQL', () => outputCases(async () => await (await onPostgres())()))

test('values beyond 16 MiB are dropped, the follower is told, and the job succeeds', async () => {
  const piece = 'x'.repeat(200_000)
  const scene = new OutputScene(await inMemory(), (op) =>
    model(op, () => {
      for (let count = 0; count < 100; count++) op.emit(piece)
    }),
  )
  await scene.attempt()
  const { events, values } = await scene.follow().ended()
  expect(values.length).toBe(83)
  expect(events.slice(-2)).toMatchObject([{ type: 'truncated' }, { type: 'end', state: 'succeeded' }])
})

test('op.emit is refused in a transaction, outside a job, and for a value that is not JSON', async () => {
  const place = await inMemory()
  const inStep = new OutputScene(place, (op) => op.transaction('book', () => op.emit(1)))
  expect(await inStep.attempt()).toMatchObject({ code: 'NESTED_OPERATION' })
  const notJson = new OutputScene(await inMemory(), (op) => op.emit(new Map()))
  expect(await notJson.attempt()).toMatchObject({ code: 'OUTCOME_NOT_REPRESENTABLE' })
  const once = createOnce({ store: place.connect(), quiet: true })
  await expect(once.run({ ...JOB, key: 'run-81c3' }, (op) => op.emit(1))).rejects.toThrow('op.emit needs a job')
})

test('a job that never emits sends nothing for output, also when it is resumed', async () => {
  const place = await inMemory()
  const store = place.connect()
  const [writes, reads] = [vi.spyOn(store.jobs, 'writeStep'), vi.spyOn(store.jobs, 'output')]
  const scene = new OutputScene({ ...place, connect: () => store }, async (op) => {
    await model(op, () => null)
    if (op.attempt === 1) throw new Error('a bug')
  })
  await scene.attempt()
  await place.advance(600_000)
  expect(await scene.attempt()).toMatchObject({ state: 'succeeded' })
  expect([writes.mock.calls.length, reads.mock.calls.length]).toEqual([1, 0])
})

test('a signal ends the following without an outcome, and so does a stop of the process, with an error', async () => {
  const scene = new OutputScene(await inMemory(), (op) => (op.emit('started'), new Latch().wait()))
  const [stopped, leave] = [await scene.start(), new AbortController()]
  const left = new Follower(scene.reader.follow(JOB, { signal: leave.signal }))
  void scene.attempt()
  await left.has('started')
  leave.abort()
  expect((await left.ended()).events.length).toBe(1)
  await Promise.all([expect(stopped.done).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' }), scene.once.stop()])
})

test('a call that a stop has aborted writes no output after its job is given back', async () => {
  const [store, slow] = [(await (await onPostgres())()).connect(), new Latch()]
  const once = createOnce({ store, quiet: true })
  const kind = once.define('answer', {
    key: (id: string) => id,
    handler: (op) =>
      op.effect('model', {
        request: null,
        call: () => (op.emit('one'), slow.wait()),
        delivery: 'at-least-once',
        attemptsMax: 2,
      }),
  })
  await kind.add('answer-7f3a')
  const worker = once.worker({ kinds: [kind], stopTimeoutMs: 0 })
  await worker.start()
  await slow.reached
  const [writes, release] = [vi.spyOn(store.jobs, 'writeStep'), vi.spyOn(store.jobs, 'release')]
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  await worker.stop()
  await vi.advanceTimersByTimeAsync(1_000)
  const [released = 0] = release.mock.invocationCallOrder
  expect([released > 0, writes.mock.invocationCallOrder.filter((order) => order > released)]).toEqual([true, []])
})

test('after a fail-over has lost rows, followers are told of the gap', async () => {
  const [place, lost, slow] = [await inMemory(), new Latch(), new Latch()]
  const store = place.connect()
  const write = store.jobs.writeStep.bind(store.jobs)
  let isLost = false
  vi.spyOn(store.jobs, 'writeStep').mockImplementation(async (lease, step) => {
    if (step.result?.includes('["model","b"]') !== true) return await write(lease, step)
    isLost = true
    return 'stored'
  })
  const scene = new OutputScene({ ...place, connect: () => store }, (op) =>
    model(op, async () => {
      op.emit('a')
      await lost.wait()
      op.emit('b')
      await slow.wait()
      op.emit('c')
    }),
  )
  const live = await scene.start()
  void scene.attempt()
  await live.has('a')
  lost.open()
  await eventually('the row is lost', () => isLost)
  slow.open()
  expect((await live.ended()).events.map(({ type }) => type)).toEqual(['output', 'truncated', 'output', 'end'])
})
