import { AsyncLocalStorage } from 'node:async_hooks'
import { aroundEach, vi } from 'vitest'
import { loopWrappers } from '../../src/shared/detach-async-context.ts'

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
    // Workers and other loops start without their caller's context.
    const inTest = { untraced: <T>(call: () => T) => own.run(true, call) }
    loopWrappers.push(inTest)
    lines.length = 0
    try {
      await own.run(true, runTest)
    } finally {
      loopWrappers.splice(loopWrappers.indexOf(inTest), 1)
      spy.mockRestore()
      own.disable()
    }
  })
  return lines
}
