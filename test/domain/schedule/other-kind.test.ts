/** A schedule whose kind differs from the stored one. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import type { MemoryStore } from '../../../tools/memory/store/index.ts'
import { storeAt } from './on-fake-clock.ts'

async function started(store: MemoryStore, name: string, schedule = 'report') {
  const once = createOnce({ store, quiet: true })
  const seconds: number[] = []
  const made = once.schedule(schedule, {
    everyMs: 5_000,
    kind: once.define(name, { handler() {} }),
    payload: null,
    onEvent: (event) => void ('ticks' in event && seconds.push(...event.ticks.map(({ at }) => at.getUTCSeconds()))),
  })
  onTestFinished(() => made.stop())
  await made.start()
  return { seconds, stop: () => made.stop() }
}

test('after a crash of the owner, the new kind gets every tick since that crash', async () => {
  const store = storeAt('2026-03-10T00:00Z')
  const rows = await store.processes?.()
  const old = await started(store, 'old')
  vi.spyOn(rows as NonNullable<typeof rows>, 'write').mockRejectedValueOnce(new Error('crashed'))
  await old.stop()
  const renamed = await started(store, 'renamed')
  await vi.advanceTimersByTimeAsync(29_000)
  expect(renamed.seconds).toEqual([])
  await vi.advanceTimersByTimeAsync(12_000)
  expect(renamed.seconds).toEqual([5, 10, 15, 20, 25, 30, 35, 40])
})

test('another schedule with the former kind holds nothing up', async () => {
  const store = storeAt('2026-03-10T00:00Z')
  await (await started(store, 'old')).stop()
  await started(store, 'old', 'other')
  const renamed = await started(store, 'renamed')
  await vi.advanceTimersByTimeAsync(6_000)
  expect(renamed.seconds).toEqual([5])
})
