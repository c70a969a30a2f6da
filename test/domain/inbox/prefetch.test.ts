import { expect, test } from 'vitest'
import type { WaitingClaim } from '../../../src/contracts/store/inbox/inbox-store.ts'
import { LocalQueue } from '../../../src/domain/inbox/dispatch/local-queue.ts'
import { Prefetch, type PrefetchSettings } from '../../../src/domain/inbox/dispatch/prefetch.ts'
import type { Envelope } from '../../../src/domain/inbox/message/envelope.ts'

function listener(settings: Partial<PrefetchSettings> = {}, release = async (_claims: readonly WaitingClaim[]) => {}) {
  const queue = new LocalQueue()
  const timers: (() => void)[] = []
  const host = {
    release,
    released() {},
    after: (_: number, act: () => void) => timers.push(act),
    isSuspended: () => false,
  }
  const prefetch = new Prefetch({ concurrency: 2, attemptsMax: 10, batch: undefined, ...settings }, queue, host)
  const add = (id: string, bytes = 1, key = id) => {
    const claim = { id, owner: 'me', attempts: 1, uncounted: true }
    queue.add({ mark: { id }, key, claim, message: { bytes: { length: bytes } } } as Envelope)
  }
  return { queue, timers, prefetch, add }
}

test.each([
  ['few handlers have ended', {}, 1, 19, undefined],
  ['handlers are slow', {}, 60, 20, undefined],
  ['an event has only one attempt', { attemptsMax: 1 }, 1, 20, undefined],
  ['handlers take 10 ms', {}, 10, 20, 22],
  ['handlers take no time', {}, 0, 20, 202],
  ['batches are slow', { batch: { max: 50 } }, 60, 20, 100],
  ['batches take no time', { batch: { max: 50 } }, 0, 20, 200],
])('the size of a claim is bounded in time and number: %s', (_, settings, ms, count, limit) => {
  const { prefetch } = listener(settings)
  prefetch.ended(ms * count, count)
  expect(prefetch.request(0)?.limit).toBe(limit)
})

test('nothing is prefetched while large bodies are held', () => {
  const { prefetch, add } = listener()
  prefetch.ended(0, 20)
  add('a', 8 * 1_048_576)
  expect(prefetch.request(0)).toBeUndefined()
})

test('messages that have not started go back, also behind their key, and a release that fails is repeated', async () => {
  const released: string[][] = []
  const { queue, timers, prefetch, add } = listener({}, async (claims) => {
    if (released.push(claims.map(({ id }) => id)) === 1) throw new Error('down')
  })
  for (const id of ['a1', 'a2', 'b1', 'c1']) add(id, 1, id[0])
  queue.take(1)
  queue.take(1)
  prefetch.watch('me')
  for (const act of timers) await Promise.resolve(act()).then(() => {})
  expect(released).toEqual([1, 2].map(() => ['a2', 'c1']))
  expect([queue.claims().map(({ id }) => id), queue.queued, prefetch.returning.size]).toEqual([['a1', 'b1'], 0, 0])
})

test('the rest of a key leaves the free slot to other keys, and stays only while its key moves', () => {
  const { queue, timers, prefetch, add } = listener()
  for (const id of ['a1', 'a2', 'a3']) add(id, 1, 'a')
  prefetch.watch('me', 3)
  queue.settle(queue.take(1))
  queue.take(1)
  queue.take(1)
  timers.shift()?.()
  expect([prefetch.claimCount, queue.queued]).toEqual([1, 1])
  timers.shift()?.()
  expect([queue.queued, timers]).toEqual([0, []])
})
