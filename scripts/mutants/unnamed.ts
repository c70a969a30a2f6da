/** Unnamed: finds the mutants whose test is gone. Many names are put together at run time, so only a run shows them. */
import type { Report } from '../ci/verdict.ts'
import type { Mutant } from './mutant.ts'

export function withoutTest(mutants: readonly Mutant[], reports: readonly Report[]): readonly Mutant[] {
  const files = reports.flatMap(({ testResults }) => testResults)
  return mutants.filter(
    ({ test }) =>
      !files.some(
        ({ name, assertionResults }) =>
          name.endsWith(`/${test.file}`) && assertionResults.some(({ fullName }) => fullName.includes(test.name)),
      ),
  )
}
