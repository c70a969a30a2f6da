import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { callSafely } from '../../src/shared/safe-callback.ts'

test('errors and rejections of a listener do not reach its caller or the process', async () => {
  const unhandled: unknown[] = []
  const note = (error: unknown) => unhandled.push(error)
  process.on('unhandledRejection', note)
  try {
    const told: string[] = []
    callSafely((event: string) => {
      told.push(event)
      throw new Error('at once')
    }, 'a')
    callSafely(async (event: string) => {
      told.push(event)
      throw new Error('later')
    }, 'b')
    callSafely(undefined, 'nobody listens')
    await turn()
    await turn()
    expect(told).toEqual(['a', 'b'])
    expect(unhandled).toEqual([])
  } finally {
    process.removeListener('unhandledRejection', note)
  }
})
