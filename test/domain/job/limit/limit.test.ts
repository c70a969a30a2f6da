import { describe, expect, test } from 'vitest'
import { allowance, nextTurnInMs } from '../../../../src/domain/claim/limits.ts'
import { claimLimit } from '../../../../src/domain/job/limit.ts'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { limitCases } from './limit.cases.ts'

describe('memory', () => limitCases(() => memoryHarness.open()))

test.each([1, 25, 1_000])('irregular claims reach 0.9 of %i a second, and no second has more', (perSecond) => {
  const limit = claimLimit('invoice', [1], { perSecond })
  const claims: number[] = []
  for (let look = 0, nowMs = 0, nextAtMs = -5_000; nowMs < 20_000; look += 1, nowMs += (look * 17) % 40) {
    const { room } = allowance(limit, nextAtMs - nowMs, 0)
    nextAtMs = nowMs + nextTurnInMs(limit, nextAtMs - nowMs, room)
    claims.push(...Array.from({ length: room }, () => nowMs))
  }
  expect(claims.length).toBeGreaterThan(0.9 * 20 * perSecond)
  expect(claims.filter((atMs, n) => Number(claims[n + perSecond]) - atMs <= 1_000)).toEqual([])
})

test.each([
  [25, 'limit takes { perSecond, concurrency, perScope }'],
  [{}, 'limit needs perSecond, concurrency or perScope'],
  [{ perScope: 0 }, 'limit.perScope'],
  [{ perScope: 1, retryAfterHolds: 'all' }, 'must be scope | kind'],
  [{ concurrency: 1, retryAfterHolds: 'scope' }, 'needs perScope'],
  [{ perMinute: 5 }, 'perMinute'],
  [{ perSecond: 0 }, 'limit.perSecond takes'],
  [{ perSecond: '25' }, 'limit.perSecond takes'],
  [{ concurrency: 1_001 }, 'limit.concurrency'],
])('the limit %j is refused', (limit, message) => {
  expect(() => createOnce({ store: memory() }).define('invoice', { handler() {}, limit: limit as never })).toThrow(
    message,
  )
})
