import { AsyncLocalStorage } from 'node:async_hooks'
import { aroundEach, vi } from 'vitest'

/**
 * Collects what the running test of this file or `describe` writes with `console.error`. Timers of earlier tests write at
 * any time, so only the test's own asynchronous context counts. Not for concurrent tests.
 * A warning comes without the code at its end, unless `withCodes` is set.
 */
export function consoleLines({ withCodes = false }: { readonly withCodes?: boolean } = {}): readonly string[] {
  const lines: string[] = []
  aroundEach(async (runTest) => {
    const own = new AsyncLocalStorage<true>()
    const spy = vi.spyOn(console, 'error').mockImplementation((line) => {
      if (own.getStore()) lines.push(withCodes ? String(line) : String(line).replace(/ \[[a-z-]+\]$/, ''))
    })
    lines.length = 0
    try {
      await own.run(true, runTest)
    } finally {
      spy.mockRestore()
      own.disable()
    }
  })
  return lines
}
