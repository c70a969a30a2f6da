/** `once.work` on the memory store. */
import { expect, test } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'
import { appOn, job, workCases, YEARLY } from './work.cases.ts'

const SOON = { interval: 2, timeout: 20_000 }

workCases(() => memory())

test('a new definition wakes the worker for the jobs that waited for it', async () => {
  const store = memory()
  await appOn(store).define('mail').start(job())
  const { once, define, ran } = appOn(store)
  const working = await once.work({ pollMs: 60_000 })
  await expect.poll(() => working.health().lastAnswerAgeMs, SOON).not.toBeNull()
  define('mail')
  await expect.poll(() => ran, SOON).toEqual(['mail'])
})

test('a second call returns the same object, and a call after stop starts everything again', async () => {
  const { once, define, parts, warned } = appOn(memory())
  once.schedule('yearly', { ...YEARLY, kind: define('report') })
  const [first, second] = await Promise.all([once.work({ concurrency: 2 }), once.work()])
  expect([first === second, warned]).toEqual([true, []])
  await once.work({ concurrency: 3 })
  expect(warned).toEqual(['defined-twice'])
  await first.stop()
  expect(await parts()).toEqual([])
  await once.work()
  await first.stop()
  expect(await parts()).toEqual(['worker report', 'schedule yearly'])
})

test.for([{}, { forMs: 5_000 }])('with %j it refuses to start while a name has two definitions', async (options) => {
  const kinds = appOn(memory())
  await kinds.define('mail', 'shipped').start(job())
  kinds.define('mail', 'cancelled')
  for (let tries = 0; tries < 2; tries++)
    await expect(kinds.once.work(options as never)).rejects.toThrow(/^The kind "mail" is defined twice.*Rename/)
  expect([kinds.ran, await kinds.parts()]).toEqual([[], []])

  const { once, define } = appOn(memory())
  for (const name of ['report', 'backup']) once.schedule('yearly', { ...YEARLY, kind: define(name) })
  await expect(once.work(options as never)).rejects.toThrow(/^The schedule "yearly" is defined twice/)
})

test('a reload may stop the work, define its kinds and schedules again, and start it again', async () => {
  const { once, define, ran } = appOn(memory())
  for (const label of ['first', 'reloaded']) {
    const kind = define('mail', label)
    once.schedule('yearly', { ...YEARLY, kind })
    const working = await once.work()
    await kind.start(job())
    await working.drain()
    await working.stop()
  }
  expect(ran).toEqual(['first', 'reloaded'])
})

test('after the start, the last definition of a kind or schedule replaces the others, with one warning each', async () => {
  const { once, define, parts, ran, warned } = appOn(memory())
  const kind = define('mail', 'first')
  const working = await once.work()
  for (const label of ['second', 'third', 'last']) once.schedule('yearly', { ...YEARLY, kind: define('mail', label) })
  await kind.start(job())
  await working.drain()
  expect([ran, warned]).toEqual([['last'], ['defined-twice', 'defined-twice']])
  await expect.poll(parts, SOON).toEqual(['worker mail', 'schedule yearly'])
})

test('running jobs count against both concurrencies after the kinds have changed', async () => {
  const { once, ran } = appOn(memory())
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  const define = (name: string, concurrency?: number) =>
    once.define(name, { concurrency, handler: () => Promise.all([Promise.resolve(ran.push(name)), ended]) })
  const working = await once.work({ concurrency: 3 })
  await define('single', 1).startMany([job(), job()])
  await expect.poll(() => ran.length, SOON).toBe(1)
  await define('late').startMany([job(), job(), job()])
  await expect.poll(() => ran.length, SOON).toBeGreaterThan(2)
  expect(ran).toEqual(['single', 'late', 'late'])
  end()
  await working.drain()
  expect(ran).toHaveLength(5)
})

test.for(['worker', 'listener'])('it leaves a kind to its %s until that stops', async (other) => {
  const { once, define, parts, ran } = appOn(memory())
  const kind = define('mail')
  define('report')
  const working = await once.work()
  const worker = once.worker({ kinds: [kind] })
  const own = await (other === 'worker'
    ? worker.start().then(() => worker)
    : once.listen({ mail: { topics: ['sold'], job: kind as never } }))
  await working.drain()
  expect((await parts())[0]).toBe('worker report')
  await own.stop()
  await kind.start(job())
  await working.drain()
  expect(ran).toEqual(['mail'])
})

test('a schedule that the program starts or stops stays under its control', async () => {
  const { once, define, parts } = appOn(memory())
  const options = { ...YEARLY, kind: define('report') }
  await once.schedule('before', options).start()
  const stopped = once.schedule('stopped', options)
  const working = await once.work()
  await once.schedule('after', options).start()
  await stopped.stop()
  await working.stop()
  await once.work()
  expect(await parts()).toEqual(['schedule before', 'schedule after', 'worker report'])
})

test('it refuses a list of kinds, and a store without jobs', async () => {
  await expect(appOn(memory()).once.work({ kinds: [] } as never)).rejects.toThrow(/once\.work.*kinds/)
  await expect(createOnce<unknown>({ store: bareStore() }).work()).rejects.toThrow(/once\.work.*jobs/)
})
