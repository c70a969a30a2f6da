import { beforeEach, expect, test, vi } from 'vitest'
import { WaitingSteps } from '../../../../../src/adapters/stores/postgres/job/load-shedding.ts'
import { OnceError } from '../../../../../src/index.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance'] })
  return () => vi.useRealTimers()
})

function waitingIn(scopes: readonly string[]): WaitingSteps {
  const steps = new WaitingSteps()
  for (const scope of scopes) void steps.during(scope, new Promise(() => {}))
  return steps
}

async function timeOut(steps: WaitingSteps): Promise<void> {
  const error = new OnceError('TOO_BUSY', 'All transactions were busy')
  await expect(steps.during('late', Promise.reject(error))).rejects.toBe(error)
}

test('requests are refused only from the first time-out until five calm seconds have passed', async () => {
  const steps = waitingIn(['a', 'b', 'c'])
  expect(steps.refuses('d', 1)).toBe(false)
  await timeOut(steps)
  const refusals = [4_000, 4_000, 5_000].map((ms) => {
    vi.advanceTimersByTime(ms)
    return steps.refuses('d', 1)
  })
  expect(refusals).toEqual([true, true, false])
})

test('a short line refuses no request, and the flood of one scope only its own', async () => {
  const steps = waitingIn(['a', 'a', 'a'])
  await timeOut(steps)
  expect([steps.refuses('a', 2), steps.refuses('b', 1), steps.refuses('a', 1)]).toEqual([false, false, true])
})
