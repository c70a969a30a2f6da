import { expect, test } from 'vitest'
import { type DispatchState, type DispatchStep, LINGER_MS, next } from '../../../src/domain/inbox/dispatch/next-work.ts'

const IDLE: DispatchState = {
  blocked: false,
  running: 0,
  concurrency: 2,
  hasRefusals: false,
  hasSuspects: false,
  hasResumed: false,
  queued: 0,
  waitingForKey: 0,
  batchSize: 1,
  lingered: false,
  sinceSettledMs: LINGER_MS + 1,
}
const ALL_WORK = { hasRefusals: true, hasSuspects: true, hasResumed: true, queued: 1 }
const SMALL_BATCH = { batchSize: 10, queued: 9 }

test.each<[claim: string, state: Partial<DispatchState>, step: DispatchStep]>([
  ['an empty consumer waits', {}, 'wait'],
  ['a single message takes a free slot at once', { queued: 1, running: 1, sinceSettledMs: 0 }, 'take'],
  ['a blocked consumer starts no work', { ...ALL_WORK, blocked: true }, 'wait'],
  ['no work starts without a free slot', { ...ALL_WORK, running: 2 }, 'wait'],
  ['unusable deliveries go first', ALL_WORK, 'refuse'],
  ['suspects go before other messages', { ...ALL_WORK, hasRefusals: false }, 'suspects'],
  ['no message starts while a suspect waits to run alone', { ...ALL_WORK, hasRefusals: false, running: 1 }, 'wait'],
  ['a resumed message goes before the line', { hasResumed: true, queued: 1 }, 'resume'],
  ['a resumed message does not wait for a batch', { ...SMALL_BATCH, hasResumed: true, running: 1 }, 'resume'],
  ['messages wait for their key', { queued: 3, waitingForKey: 3, running: 1 }, 'wait'],
  ['a message of a free key starts', { queued: 4, waitingForKey: 3, running: 1 }, 'take'],
  ['a full batch starts at once', { ...SMALL_BATCH, queued: 10, running: 1 }, 'take'],
  ['a small batch starts at once on a quiet consumer', SMALL_BATCH, 'take'],
  ['a small batch lingers while another one runs', { ...SMALL_BATCH, running: 1 }, 'linger'],
  ['a small batch lingers just after another one', { ...SMALL_BATCH, sinceSettledMs: LINGER_MS }, 'linger'],
  ['a small batch lingers only once', { ...SMALL_BATCH, running: 1, lingered: true }, 'take'],
])('%s', (_claim, state, step) => {
  expect(next({ ...IDLE, ...state })).toBe(step)
})
