import { expect, onTestFinished, test, vi } from 'vitest'
import { JobMemory, RecentJobs } from '../../../../../src/adapters/stores/postgres/lost-commits/recent-jobs.ts'

test('a memory covers a window until it forgets a job of that window', () => {
  vi.useFakeTimers({ toFake: ['Date'] })
  onTestFinished(() => void vi.useRealTimers())
  const jobs = new RecentJobs()
  for (let atMs = 0; atMs < 20_010; atMs++) {
    vi.setSystemTime(atMs)
    jobs.add(String(atMs))
  }
  expect([jobs.covers(9), jobs.covers(11)]).toEqual([false, true])
  expect(jobs.since(19_998).map(({ atMs }) => atMs)).toEqual(Array.from({ length: 12 }, (_, n) => 19_998 + n))
})

test('a claim without an answer is remembered only if its token is found with a lease', () => {
  const memory = new JobMemory()
  for (const token of ['lost', 'stored again', 'held']) memory.mayHaveClaimed(token)
  memory.found({ id: 'a', token: 'of another owner', fence: 1n })
  memory.found({ id: 'b', token: 'stored again', fence: 0n })
  memory.found({ id: 'c', token: 'held', fence: 1n })
  expect(memory.claimed.since(0)).toMatchObject([{ id: 'c' }])
})
