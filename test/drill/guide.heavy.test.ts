/** The application of docs/guides/drill.md: it fails, and a few lines correct it. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { drill } from '../../src/tools/drill/drill.ts'
import { DRILL_MS, failed } from './verdicts.ts'

const PLAIN = 'examples/drills/orders.drill.ts'
const GUARDED = 'examples/drills/orders-guarded.drill.ts'
const LINES_MAX = 10

test.concurrent(
  'R48: the plain Express application of the guide fails where the guide says',
  async () => {
    const result = await drill(PLAIN, { databaseUrl: '' })
    expect(failed(result)).toContain('delivered twice before sql:2:insert into orders: DUPLICATE')
    expect(failed(result)).toContain('other payload under the same key: DUPLICATE')
    expect(result.passed).toBe(false)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: put right with this package it passes everywhere, and no more than ten lines were added or changed',
  async () => {
    const before = new Set(readFileSync(PLAIN, 'utf8').split('\n'))
    const added = readFileSync(GUARDED, 'utf8')
      .split('\n')
      .filter((line) => !before.has(line) && !/#(?:end)?region/.test(line))
    expect(added.length).toBeLessThanOrEqual(LINES_MAX)
    const result = await drill(GUARDED, { databaseUrl: '' })
    expect(failed(result)).toEqual([])
    expect(result.passed).toBe(true)
  },
  DRILL_MS,
)
