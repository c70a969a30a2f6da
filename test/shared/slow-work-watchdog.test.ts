/** The hang detector and the summaries that depend on it, on a fake clock. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { ConnectionWarnings, reportersOf } from '../../src/domain/outage/connection-warnings.ts'
import { RELAY } from '../../src/domain/relay/warnings.ts'
import { Reporter } from '../../src/shared/reporter.ts'
import { Watchdog } from '../../src/shared/watchdog/slow-work-watchdog.ts'

beforeAll(() => void vi.useFakeTimers())
afterAll(() => void vi.useRealTimers())

test('only watches that have not ended fire, once and never early', () => {
  const fired: number[] = []
  const watches = [0, 1, 2, 3, 4].map((index) => new Watchdog(1_000, () => fired.push(index)))
  for (const index of [0, 2, 4, 2]) watches[index]?.end()
  vi.advanceTimersByTime(999)
  watches[1]?.restart()
  expect(fired).toEqual([])
  vi.advanceTimersByTime(10_000)
  expect(fired).toEqual([3, 1])
})

test('watches keep working after a fake clock is discarded', () => {
  const fired: string[] = []
  new Watchdog(1_000, () => fired.push('before'))
  vi.useRealTimers()
  vi.useFakeTimers()
  new Watchdog(1_000, () => fired.push('after'))
  vi.advanceTimersByTime(2_000)
  expect(fired).toEqual(['before', 'after'])
})

test('an unchanged outage of the broker is summed up, and one line ends its two causes', () => {
  const lines: string[] = []
  const reporters = reportersOf(new Reporter({ onEvent: ({ message }) => lines.push(message) }), undefined)
  const warnings = new ConnectionWarnings(reporters, RELAY, { advise: (reason) => `Mend the ${reason}` })
  warnings.brokerFailed('fails', 'login')
  warnings.brokerFailed('fails', 'alarm')
  vi.advanceTimersByTime(70_000)
  warnings.brokerWorks()
  vi.advanceTimersByTime(3_600_000)
  expect(lines).toEqual(
    [/login/, /alarm/, /in 1 min.*alarm/, /broker again/].map((line): unknown => expect.stringMatching(line)),
  )
})
