import { expect, test } from 'vitest'
import { IdlePoll } from '../../../src/domain/job/worker/poll-interval.ts'

const MAX_MS = 1_000

function sleeps(poll: IdlePoll, count: number): number[] {
  return Array.from({ length: count }, () => poll.next())
}

test('B36: an idle worker looks less and less often, up to its bound, and as often as at first after work', () => {
  const poll = new IdlePoll(MAX_MS, () => 0.5)
  const idle = sleeps(poll, 6)
  expect(idle).toEqual(idle.toSorted((a, b) => a - b))
  expect(idle.at(-1)).toBeGreaterThanOrEqual(4 * (idle[0] as number))
  poll.reset()
  expect(sleeps(poll, 6)).toEqual(idle)
})

test('B36, I12: no sleep is longer than the bound, whatever the jitter', () => {
  for (const random of [0, 0.25, 1 - Number.EPSILON]) {
    expect(Math.max(...sleeps(new IdlePoll(MAX_MS, () => random), 50))).toBeLessThanOrEqual(MAX_MS)
  }
})

test('B36: forty workers released from one stall are spread over the next minute', () => {
  let seed = 7
  const random = () => {
    seed = (seed * 16_807) % 2_147_483_647
    return seed / 2_147_483_647
  }
  const looks = Array.from({ length: 40 }, () => {
    const poll = new IdlePoll(MAX_MS, random)
    let atMs = 0
    return sleeps(poll, 60).map((ms) => (atMs += ms))
  }).flat()
  const buckets = new Map<number, number>()
  // After the first five looks, in which the pauses grow.
  for (const atMs of looks.filter((at) => at > 5_000)) {
    const bucket = Math.floor(atMs / 20)
    buckets.set(bucket, (buckets.get(bucket) ?? 0) + 1)
  }
  expect(Math.max(...buckets.values())).toBeLessThanOrEqual(8)
})

test('B36: polls for a due but locked job back off up to a bound, without delaying the next job', () => {
  const poll = new IdlePoll(MAX_MS)
  const held = Array.from({ length: 12 }, () => poll.untilDue(0))
  expect(held[0]).toBeLessThan(5)
  expect(held).toEqual(held.toSorted((a, b) => a - b))
  expect(held.at(-1)).toBe(held.at(-2))
  expect(poll.untilDue(40)).toBe(40)
  expect(poll.untilDue(0)).toBe(held[0])
})

test('after a job that was announced, the two earliest polls are left out', () => {
  const poll = new IdlePoll(MAX_MS, () => 0.5)
  const idle = sleeps(poll, 6)
  poll.reset(true)
  expect(sleeps(poll, 4)).toEqual(idle.slice(2))
})
