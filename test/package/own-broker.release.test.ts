/** The adapter of docs/reference/extend.md, with the built package and a real NATS server. */

import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runExample } from '../support/example.ts'
import { canStartNats, startNats } from '../support/services/nats.ts'
import { pinnedSkips, skipsInTap } from '../tools/conformance/skips.ts'

describe.skipIf(!canStartNats)('examples/nats', () => {
  let nats: Awaited<ReturnType<typeof startNats>>
  beforeAll(async () => {
    nats = await startNats()
  })
  afterAll(() => nats?.stop())

  test('the shop prints the output in its last comment', async () => {
    const file = 'examples/nats/shop.ts'
    const output = await runExample(file, { NATS_URL: nats.url })
    expect(readFileSync(file, 'utf8').split('// Output:\n')[1]).toBe(`// ${output}\n`)
  })

  test('the adapter passes the conformance suite, and avoids the traps of JetStream', async () => {
    const env = { NATS_URL: nats.url, NODE_OPTIONS: '--test-reporter=tap' }
    const report = await runExample('examples/nats/adapter.test.ts', env).catch(
      (error: Error & { stdout?: string }) => `${error.message}\n${error.stdout}`,
    )
    expect(report, report).toMatch(/^(?!Command failed).*# pass 28\n# fail 0\n# cancelled 0\n/s)
    expect(skipsInTap(report)).toEqual(pinnedSkips(['example-nats']))
  })
})
