/** The random programs of ./same-as-plain.heavy.test.ts, which other drivers run too. */
import type pg from 'pg'
import { fc } from '../../../../support/seeded-fast-check.ts'
import { CALLS, type Step } from './program.ts'
import { NAMES, ROWS, STATEMENTS } from './statements.ts'

interface Case {
  readonly during: readonly Step[]
  readonly throws: boolean
  readonly after: readonly Step[]
  readonly cleans: boolean
}

const weighted = <T>(weights: readonly (readonly [T, number])[]) =>
  fc.constantFrom(...weights.flatMap(([value, weight]) => Array.from({ length: weight }, () => value)))
const what = weighted([
  ...Object.entries(STATEMENTS).map(([name, { weight = 1 }]) => [name, weight] as const),
  ...Object.entries(CALLS),
])
/** With one actor transactions grow long, and with several they meet. */
const steps = (maxLength: number, ...actors: readonly Step[0][]) =>
  fc.array(fc.tuple(fc.constantFrom(...actors), what), { maxLength, size: 'max' })
export const cases: fc.Arbitrary<Case> = fc.record({
  during: fc.oneof(steps(30, 'a'), steps(40, 'a', 'a', 'a', 'b', 'pool'), steps(40, 'a', 'b', 'c', 'pool')),
  throws: weighted([
    [false, 4],
    [true, 1],
  ]),
  after: steps(6, 'a', 'a', 'b'),
  cleans: fc.boolean(),
})

/** Empties the tables. */
export async function takeRows(observer: pg.Pool): Promise<{ readonly rows: object; readonly firings: number }> {
  const texts = [ROWS, "select nextval('firings')::int - 2 as n", "select setval('firings', 1)"]
  const deletes = NAMES.map((name) => `delete from ${name}`)
  const [rows, firings] = (await observer.query([...texts, ...deletes].join(';'))) as unknown as pg.QueryResult[]
  return { rows: rows?.rows[0], firings: firings?.rows[0].n }
}
