import { expect, test } from 'vitest'
import { effectSettings } from '../../../src/domain/effect/settings.ts'
import { notApplied } from '../../../src/index.ts'

const options = { request: null, call: () => null, reconcile: () => notApplied(), delivery: 'reconciled' } as const

test('R17: by default "not applied" is not believed while a call may still be on its way', () => {
  const settleAfterMs = (timeoutMs?: number) => effectSettings('charge', { ...options, timeoutMs }).settleAfterMs
  expect(settleAfterMs()).toBe(120_000)
  expect(settleAfterMs(600_000)).toBe(600_000)
  expect(effectSettings('charge', { ...options, timeoutMs: 600_000, settleAfterMs: 1_000 }).settleAfterMs).toBe(1_000)
})
