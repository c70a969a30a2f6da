/** Failures that repeat: neither silence nor a flood. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Reporter } from '../../src/shared/reporter.ts'

const MINUTE_MS = 60_000
let lines: string[]
let reporter: Reporter

beforeEach(() => {
  vi.useFakeTimers()
  lines = []
  reporter = new Reporter({ onEvent: ({ message }) => lines.push(message) })
})
afterEach(() => vi.useRealTimers())

function everySecond(minutes: number, act: (second: number) => void): void {
  for (let second = 0; second < minutes * 60; second++) {
    act(second)
    vi.advanceTimersByTime(1_000)
  }
}

test('a lasting failure is reported at once, and summed up after 1, 10 and 60 minutes', () => {
  everySecond(71, () => reporter.failed('relay-broker', 'down'))
  expect(lines).toEqual([
    'down',
    '59 more times in 1 min: down',
    '600 more times in 10 min: down',
    '3600 more times in 60 min: down',
  ])
})

test('a recovery is reported once, and the next failure at once', () => {
  reporter.recovered('relay-broker', 'up')
  reporter.failed('relay-broker', 'down')
  reporter.failed('relay-broker', 'down')
  reporter.recovered('relay-broker', 'up')
  reporter.recovered('relay-broker', 'up')
  reporter.failed('relay-broker', 'down')
  expect(lines).toEqual(['down', 'up (it failed 1 more time)', 'down'])
})

test('a delayed failure is reported only if it lasts', () => {
  reporter.failed('relay-broker', 'short', 'a', {}, 2_000)
  reporter.failed('relay-broker', 'long', 'b', {}, 2_000)
  reporter.recovered('relay-broker', 'up', 'a')
  vi.advanceTimersByTime(2_000)
  expect(lines).toEqual(['long'])
})

test('a connection that flaps for an hour causes few lines, and the last one is true', () => {
  everySecond(60, (second) =>
    second % 2 === 0 ? reporter.failed('relay-broker', 'down') : reporter.recovered('relay-broker', 'up'),
  )
  vi.advanceTimersByTime(60 * MINUTE_MS)
  expect(lines.length).toBeLessThan(20)
  expect(lines.at(-1)).toMatch(/^up/)
})

test('a thousand different failures of one code are counted together, and make room when they end', () => {
  for (let n = 0; n < 1_000; n++) reporter.failed('relay-broker', `topic ${n}`, String(n))
  expect(lines).toHaveLength(11)
  vi.advanceTimersByTime(MINUTE_MS)
  expect(lines.slice(11)).toEqual([
    '989 more times in 1 min: topic 999 (further warnings "relay-broker" are counted together)',
  ])
  reporter.failed('relay-broker', 'a new topic', 'new')
  expect(lines.at(-1)).toBe('a new topic')
})
