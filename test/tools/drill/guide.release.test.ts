/** The application of docs/operate/drills.md: it fails, and a few lines correct it. */
import { readFileSync } from 'node:fs'
import { expect, inject, test } from 'vitest'
import { drill } from '../../../tools/drill/drill.ts'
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

test(
  'R48: the job of the guide that sends a key to its provider charges once, also if it is killed after the call',
  async () => {
    const window = 'kill after http:POST /v1/charges'
    const result = await drill('examples/drills/charge.drill.ts', {
      databaseUrl: inject('postgresUrl'),
      throwAway: 'postgres',
      only: [window],
    })
    expect(result.windows.find(({ name }) => name === window)).toMatchObject({
      status: 'passed',
      verdict: 'one effect',
    })
  },
  DRILL_MS,
)
