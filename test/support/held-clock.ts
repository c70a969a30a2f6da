import { onTestFinished } from 'vitest'

export interface HeldClock {
  advance(ms: number): void
}

/**
 * Stops `performance.now` until the test ends. Workers and listeners then find every handler short and prefetch on any
 * machine, and a worker gives nothing back before `advance`. Timers still run; leases are not renewed.
 */
export function holdClock(): HeldClock {
  let nowMs = performance.now()
  Object.defineProperty(performance, 'now', { value: () => nowMs, configurable: true, writable: true })
  onTestFinished(() => void Reflect.deleteProperty(performance, 'now'))
  return {
    advance(ms) {
      nowMs += ms
    },
  }
}
