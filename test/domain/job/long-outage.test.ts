/** A database that is away for longer than one write is repeated, and shorter than the lease. */
import { randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { OnceError } from '../../../src/shared/errors.ts'
import { memory } from '../../../tools/memory/store/index.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
})

afterEach(() => {
  vi.useRealTimers()
})

/** A store that takes no answers and renews no leases while there is an error for that. */
function failing() {
  const store = memory()
  const fault: { error: Error | undefined } = { error: undefined }
  for (const act of ['changeEffect', 'renew'] as const) {
    const done = store.jobs[act].bind(store.jobs) as (...given: unknown[]) => Promise<unknown>
    Object.assign(store.jobs, {
      [act]: async (...given: unknown[]) => {
        if (fault.error !== undefined) throw fault.error
        return await done(...given)
      },
    })
  }
  return { once: createOnce({ store }), fault }
}

function charging({ once, fault }: ReturnType<typeof failing>, error: Error) {
  const operation = { scope: 'outage', key: randomUUID(), payload: null }
  const calls = { made: 0 }
  const { promise: called, resolve: call } = Promise.withResolvers<void>()
  const run = () =>
    once.run(
      operation,
      (op) =>
        op.effect('charge', {
          request: null,
          delivery: 'at-most-once',
          call() {
            calls.made += 1
            fault.error = error
            call()
            return { id: 'ch_1' }
          },
        }),
      { leaseMs: 300_000 },
    )
  return { calls, called, run }
}

test('I11: an answer is kept as long as the lease lasts, however long the database is away', async () => {
  const store = failing()
  const { calls, called, run } = charging(store, new OnceError('STORE_UNAVAILABLE', 'away'))
  const running = run().catch((error: unknown) => error)
  await called
  await vi.advanceTimersByTimeAsync(200_000)
  store.fault.error = undefined
  let isOver = false
  void running.finally(() => {
    isOver = true
  })
  while (!isOver) {
    await vi.advanceTimersByTimeAsync(10)
    await setImmediate()
  }
  expect(await running).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(calls.made).toBe(1)
})

test('I11: an answer that its owner cannot store because of a lasting error is submitted as proof, and the next attempt finds it', async () => {
  const store = failing()
  const { calls, run } = charging(store, new Error('the row of this owner cannot be written'))
  await expect(run()).rejects.toThrow('cannot be written')
  store.fault.error = undefined
  expect(await run()).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(calls.made).toBe(1)
})
