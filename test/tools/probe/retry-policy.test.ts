import { expect, test } from 'vitest'
import { waitLimitMs } from '../../../tools/probe/retry-policy.ts'

const conflict = { status: 409, text: '{"error":"conflict"}', tookMs: 1 }
const done = { hasEffect: true, replays: false, wasStuck: false, waitMs: undefined }

test('a 409 is final if the effect exists and the service never replays', () => {
  expect(waitLimitMs(conflict, done)).toBe(0)
})

test('a 409 of a service that usually replays is waited out, because a lease may end in a second effect', () => {
  expect(waitLimitMs(conflict, { ...done, replays: true })).toBe(11_000)
})

test('Retry-After is waited for longer than a lease of 30 seconds, and --wait replaces that', () => {
  const busy = { ...conflict, retryAfterMs: 1_000 }
  expect(waitLimitMs(busy, { ...done, hasEffect: false })).toBe(32_000)
  expect(waitLimitMs(busy, { ...done, hasEffect: false, waitMs: 90_000 })).toBe(90_000)
})
