/** Lists of test files name them by path, so a file that is moved could leave its list unnoticed. */
import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { filesOf, PARTS } from '../../../scripts/versions/parts.ts'
import { SIZED } from '../../support/sized-files.ts'

test.for([
  ['oldest', 'test/adapters/stores/postgres/migrate.test.ts', 'test/client/send.test.ts'],
  ['oldest-heavy', 'test/tools/conformance/job.test.ts', 'test/tools/conformance/outbox.test.ts'],
  ['newest', 'test/client/send.test.ts', 'test/package/docs.test.ts'],
  ['newest-heavy', 'test/adapters/runners/bullmq.heavy.test.ts', 'test/adapters/runners/deliver.test.ts'],
  ['stores', 'test/tools/conformance/job.test.ts', 'test/tools/conformance/pglite.heavy.test.ts'],
] as const)('the part %s runs %s, and not %s', ([name, taken, left]) => {
  const files = filesOf(PARTS[name] ?? expect.unreachable())
  expect(files).toContain(taken)
  expect(existsSync(left)).toBe(true)
  expect(files).not.toContain(left)
})

test('each file that has two sizes exists', () => {
  expect(SIZED.filter((path) => !existsSync(path))).toEqual([])
})
