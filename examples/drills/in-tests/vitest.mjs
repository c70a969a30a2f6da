import { assertPassed, drill } from 'effectively-once/testing'
import { test } from 'vitest'

test('an order is placed once', { timeout: 600_000 }, async ({ signal }) => {
  assertPassed(await drill('./orders.drill.ts', { signal, ownProcess: true }))
})
