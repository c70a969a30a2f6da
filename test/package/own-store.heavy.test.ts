/** The store of docs/reference/extend.md, with the built package. */

import { expect, test } from 'vitest'
import { runExample } from '../support/example.ts'
import { pinnedSkips, skipsInTap } from '../tools/conformance/skips.ts'

test('examples/own-store passes every case that its parts and traits allow', async () => {
  const report = await runExample('examples/own-store/store.test.ts', { NODE_OPTIONS: '--test-reporter=tap' }).catch(
    (error: Error & { stdout?: string }) => `${error.message}\n${error.stdout}`,
  )
  expect(report, report).toMatch(/^(?!Command failed).*# pass 21\n# fail 0\n# cancelled 0\n/s)
  expect(skipsInTap(report)).toEqual(pinnedSkips(['example-own-store']))
})
