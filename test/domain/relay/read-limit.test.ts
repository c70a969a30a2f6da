/** How many rows a read asks for, by how long reads take. */
import { expect, test } from 'vitest'
import { ReadLimit } from '../../../src/domain/relay/read-limit.ts'

const MANY = 1_000_000

test('reads grow while they are slow, up to a bound, and shrink again', () => {
  const limit = new ReadLimit(1_000)
  const after = (ms: number) => {
    limit.took(ms, MANY)
    return limit.rows
  }
  expect([600, 600, 600, 600, 600].map(after)).toEqual([2_000, 4_000, 8_000, 10_000, 10_000])
  expect(after(400)).toBe(10_000)
  expect([5, 5, 5, 5, 5].map(after)).toEqual([5_000, 2_500, 1_250, 1_000, 1_000])
})

test('slow reads do not grow if few rows can be dead', () => {
  const limit = new ReadLimit(1_000)
  const after = (dead: number) => {
    limit.took(600, dead)
    return limit.rows
  }
  expect([0, 9_000, 30_000, 30_000, 30_000, 5_000].map(after)).toEqual([1_000, 1_000, 2_000, 3_000, 3_000, 1_000])
})

test('after a stall, reads whose time goes into their own rows shrink again', () => {
  const limit = new ReadLimit(1_000)
  for (const ms of [600, 600, 600, 600]) limit.took(ms, MANY)
  for (let reads = 0; reads < 4; reads++) limit.took(limit.rows / 100, MANY)
  expect(limit.rows).toBe(1_000)
})

test('reading that stays slow is reported once; a slow read among quick ones is not', () => {
  const limit = new ReadLimit(1_000)
  expect([60, 5, 60, 60, 5, 60].map((ms) => limit.took(ms, MANY))).not.toContain(true)
  limit.took(5, MANY)
  expect([60, 40, 60, 60, 60].map((ms) => limit.took(ms, MANY))).toEqual([false, false, false, true, false])
})
