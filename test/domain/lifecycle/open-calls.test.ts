/** `close` with its defaults, while calls are open. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { withoutRealTimers } from '../../support/without-real-timers.ts'
import { job } from './work.cases.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

/** A job and a run each make calls of these lengths, which ignore their signal. */
async function closedDuring(...callsMs: readonly number[]) {
  withoutRealTimers()
  const once = createOnce({ store: memory(), quiet: true })
  const call = vi.fn((ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)))
  async function handler(op: LiveOp<unknown>): Promise<void> {
    for (const [n, request] of callsMs.entries())
      await op.effect(`call-${n}`, { request, delivery: 'at-most-once', timeoutMs: 120_000, call })
  }
  const jobs = [job(), job()] as const
  await once.define('answer', { handler }).start(jobs[0])
  await once.work()
  void once.run(jobs[1], handler).catch(() => {})
  await vi.waitUntil(() => call.mock.calls.length === 2, { timeout: 30_000, interval: 1 })
  let isClosed = false
  void once.close().then(() => (isClosed = true))
  await vi.advanceTimersByTimeAsync(29_500)
  const shown = await Promise.all(jobs.map(({ scope, key }) => once.admin.show({ scope, key })))
  return {
    isClosed,
    ends: shown.map((one) => [
      one?.state,
      one?.unfinished?.leaseLeftMs ?? null,
      ...(one?.steps ?? []).map(({ state }) => state),
    ]),
  }
}

const both = (...end: unknown[]) => ({ isClosed: true, ends: [end, end] })

test('an open call of 24 seconds finishes', async () => {
  expect(await closedDuring(24_000)).toEqual(both('succeeded', null, 'done'))
})

test('no call begins after five seconds', async () => {
  expect(await closedDuring(6_000, 1)).toEqual(both('processing', null, 'done'))
})

test('a longer call is aborted, and its lease given back, within 30 seconds', async () => {
  const { isClosed, ends } = await closedDuring(100_000)
  expect([isClosed, ends.map(([, leaseLeftMs]) => leaseLeftMs)]).toEqual([true, [null, null]])
})
