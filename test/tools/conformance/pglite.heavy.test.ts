/** An embedded database runs one transaction at a time. The cases that hold two must be refused, and all others must pass. */
import { describe, expect, test } from 'vitest'
import { emptyPglitePool, pgliteHarness } from '../../support/harnesses/pglite.ts'
import { everyNthInCi } from '../../support/sized.ts'
import { runConformance } from './run.ts'
import { pinnedSkips } from './skips.ts'
import { storeCases } from './store-cases.ts'

/** The errors that the reasons in ./skips/pglite-refused.txt stand for. */
const REFUSALS: Readonly<Record<string, RegExp>> = {
  'its second transaction is refused':
    /\(55P03\)|runs one at a time|gave no connection to an embedded database|Connection terminated unexpectedly/,
  'its second transaction is refused, so the store answers "unresolved"': /unresolved/,
}

const refused = pinnedSkips(['pglite-refused'])
/** PostgreSQL runs the same statements, so CI takes every sixth case. */
const cases = everyNthInCi(6, storeCases)

// These wait long for their turn, so that a busy machine causes no refusal.
runConformance(
  cases.filter(({ name }) => !refused.has(name)),
  { pglite: pgliteHarness(emptyPglitePool({ pipeline: false, waitMs: 30_000 })) },
)

describe('pglite', () => {
  const harness = pgliteHarness(emptyPglitePool({ pipeline: false }))
  for (const one of cases.filter(({ name }) => refused.has(name))) {
    test(`refuses "${one.name}"`, async () => {
      const end = await one.run(harness).then(() => 'no refusal', messagesOf)
      expect(end).toMatch(REFUSALS[String(refused.get(one.name))] ?? 'a known reason')
    })
  }
})

function messagesOf(error: unknown): string {
  return error instanceof Error ? `${error.message}\n${messagesOf(error.cause)}` : ''
}
