/** Node.js runs the benchmarks by stripping their types, which refuses some code that the compiler takes. */
import { globSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { expect, test } from 'vitest'

test('Node.js can strip the types of every benchmark', () => {
  const files = globSync('bench/**/*.ts', { exclude: ['**/node_modules'] })
  expect(files).toContain('bench/main.ts')
  for (const file of files) expect(() => stripTypeScriptTypes(readFileSync(file, 'utf8')), file).not.toThrow()
})
