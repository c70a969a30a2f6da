import { expect, test } from 'vitest'
import { mayTake } from '../../../src/domain/job/owner/takeover-rule.ts'

const DUE = { state: 'processing', kind: 'pay', version: 1, fence: 1n, leaseLeftMs: null, dueInMs: 0 } as const

test.each([
  ['a due job is taken', {}, { kind: 'take' }],
  ['a delayed job that never ran is taken early', { fence: 0n, dueInMs: 50 }, { kind: 'take' }],
  ['a job that no worker will take is taken', { dueInMs: null }, { kind: 'take' }],
  ['an unknown job is taken when it is due', { state: 'unknown' }, { kind: 'take' }],
  ['a held job is busy until its lease ends', { leaseLeftMs: 70, dueInMs: 50 }, { kind: 'busy', retryAfterMs: 70 }],
  ['a backoff is not shortened', { dueInMs: 50, version: 2 }, { kind: 'busy', retryAfterMs: 50 }],
  ['an unknown job stays unknown before it is due', { state: 'unknown', dueInMs: 50 }, { kind: 'unknown' }],
  ['an unknown job without a due time waits for an operator', { state: 'unknown', dueInMs: null }, { kind: 'unknown' }],
  ['a parked job stays parked', { state: 'parked' }, { kind: 'parked' }],
  ['a job of another kind is refused', { kind: 'refund' }, { kind: 'otherKind' }],
  ['a job of another version is refused', { version: 2 }, { kind: 'otherVersion' }],
] as const)('%s', (_claim, job, decision) => {
  expect(mayTake({ ...DUE, ...job }, { kind: 'pay', version: 1 })).toEqual(decision)
})

test('an unknown closure is taken, because only a caller can resume it', () => {
  const closure = { ...DUE, kind: null, state: 'unknown', dueInMs: null } as const
  expect(mayTake(closure, { kind: null, version: 1 })).toEqual({ kind: 'take' })
})
