/** The first test of docs/jobs/testing.md in a user's project, under each test runner. */
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { ModuleKind } from 'typescript/sync'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { transpile } from '../../support/transpile.ts'
import { installPacked, projectIn, shell } from '../drill/user-project.ts'

let root: string
beforeAll(async () => {
  root = await installPacked('@electric-sql/pglite')
})
afterAll(() => rm(root, { recursive: true, force: true }))

const SHOP = readFileSync('examples/tests/booking.ts', 'utf8')
const TEST = readFileSync('examples/tests/explore.test.ts', 'utf8').replace('tables:', 'faultsMax: 1, tables:')
const asCommonJs = (code: string) => transpile(code, ModuleKind.CommonJS)

const RUNNERS = {
  'node:test': (shop: string) => ({
    line: 'node --test a.test.ts',
    files: { 'package.json': '{ "type": "module" }', 'booking.ts': shop, 'a.test.ts': TEST },
  }),
  Vitest: (shop: string) => ({
    line: 'node node_modules/vitest/vitest.mjs run --testTimeout 600000',
    files: { 'booking.ts': shop, 'a.test.ts': TEST.replace('node:test', 'vitest') },
  }),
  Jest: (shop: string) => ({
    line: 'node --experimental-vm-modules node_modules/jest/bin/jest.js --testTimeout 600000 --detectOpenHandles --cacheDirectory .cache',
    files: {
      'booking.js': asCommonJs(shop),
      'a.test.js': asCommonJs(
        TEST.replace(/.*node:test.*/, '')
          .replace('{ signal }', '')
          .replace('    signal,', '')
          .replace('.ts', ''),
      ),
    },
  }),
}

test.for(['node:test', 'Vitest', 'Jest'] as const)(
  '%s passes the right job, tells the story of a wrong one, and exits',
  async (runner) => {
    const run = async (shop: string) => {
      const { line, files } = RUNNERS[runner](shop)
      return await shell(line, await projectIn(root, files), {})
    }
    const right = await run(SHOP)
    expect(right.code, right.output).toBe(0)
    expect(right.output).not.toMatch(/open handle|did not exit|effectively-once: /)

    const wrong = await run(SHOP.replace(', undo: refund', ''))
    expect([wrong.code, wrong.output]).toEqual([
      1,
      expect.stringMatching(/! cancel: cancelling.*add the option only: '\d+ cancel'/s),
    ])
  },
)
