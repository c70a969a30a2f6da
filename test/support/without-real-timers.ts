import { scheduler } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'

/** For a test that asserts exact fake times: no wait of the package ends in real time (src/shared/fake-timer-safe-waits.ts). */
export function withoutRealTimers(): void {
  for (const name of ['wait', 'yield'] as const) {
    const spy = vi.spyOn(Object.getPrototypeOf(scheduler) as typeof scheduler, name)
    spy.mockImplementation(() => new Promise<void>(() => {}))
    onTestFinished(() => spy.mockRestore())
  }
}
