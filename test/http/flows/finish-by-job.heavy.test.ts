import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { createOnce, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

test('a route warns if a failed request waits for its job and no worker runs', async () => {
  const warnings: Warning[] = []
  const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  const finish = { job: once.define('checkout', { handler: () => {} }), payload: () => null }
  const options = { scope: () => 'acme', operation: 'POST /checkout', mode: 'run', finish } as const
  const route = idempotency(once, options, () => new Response(null, { status: 502 }))
  await route(new Request('http://127.0.0.1/checkout', { method: 'POST', headers: { 'idempotency-key': 'tap-1' } }))
  await expect
    .poll(() => warnings.find(({ code }) => code === 'job-unclaimed')?.message, { timeout: 20_000 })
    .toContain('job "checkout" of version 1')
})
