import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { pause } from '../../../src/shared/waiting.ts'
import { SHARING, SharedReads } from '../../../tools/console/shared-reads.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

const CHECKING = { checking: true }
const UNAVAILABLE = { kind: 'unavailable' }
const hang = () => new Promise<never>(() => {})
const slow = (answer: unknown) => () => pause(1_500).then(() => answer)

/** The answer or the error, after `ms`. */
async function within(ms: number, answer: Promise<unknown>): Promise<unknown> {
  const settled = answer.catch((error: unknown) => error)
  await vi.advanceTimersByTimeAsync(ms)
  return Promise.race([settled, Promise.resolve('still waiting')])
}

test.for([undefined, CHECKING])('ten pages cause as many reads as one (meanwhile: %o)', async (meanwhile) => {
  const readsOf = async (pages: number) => {
    const shared = new SharedReads()
    const read = vi.fn(slow('answer'))
    const endAt = performance.now() + 60_000
    const poll = async (page: number) => {
      for (await pause(page * 190); performance.now() < endAt; await pause(2_000))
        await shared.get('a', read, meanwhile)
    }
    await within(70_000, Promise.all(Array.from({ length: pages }, (_, page) => poll(page))))
    return read.mock.calls.length
  }
  expect(await readsOf(10)).toBe(await readsOf(1))
})

test('a read in the background answers at once: with a recent answer, with its failure, or with neither', async () => {
  const shared = new SharedReads()
  const glance = async (read: () => Promise<unknown>, laterMs = 5_000) => {
    const answer = await within(100, shared.get('a', read, CHECKING))
    await vi.advanceTimersByTimeAsync(laterMs)
    return answer
  }
  const failure = new Error('away')
  expect(await glance(slow('first'))).toBe(CHECKING)
  expect(await glance(() => pause(1_500).then(() => Promise.reject(failure)))).toBe('first')
  expect(await glance(slow('third'), SHARING.staleMs * 2)).toBe(failure)
  expect(await glance(hang, SHARING.answerMs)).toBe(CHECKING)
  expect(await glance(hang)).toMatchObject(UNAVAILABLE)
})

test('after an act no question gets the answer of a read that began before it', async () => {
  const shared = new SharedReads()
  void shared.get('a', slow('before'))
  shared.forget()
  expect(await shared.get('a', async () => 'after')).toBe('after')
  await vi.advanceTimersByTimeAsync(1_600)
  expect(await shared.get('a', hang)).toBe('after')
})

test('reads that hang are few, fail within seconds, and do not block later ones', async () => {
  const shared = new SharedReads()
  const read = vi.fn(hang)
  const answers = Array.from({ length: 10 }, (_, at) => shared.get(`q${at}`, read).catch((error: unknown) => error))
  expect(await within(SHARING.answerMs, Promise.all(answers))).toMatchObject(Array(10).fill(UNAVAILABLE))
  await vi.advanceTimersByTimeAsync(SHARING.giveUpMs)
  expect(read).toHaveBeenCalledTimes(SHARING.readsMax)
  expect(await shared.get('q0', async () => 'back')).toBe('back')
})

test('only the latest questions keep their answers', async () => {
  const shared = new SharedReads()
  for (let at = 0; at <= SHARING.questionsMax; at += 1) await shared.get(`q${at}`, async () => 'old')
  expect([await shared.get('q1', async () => 'new'), await shared.get('q0', async () => 'new')]).toEqual(['old', 'new'])
})
