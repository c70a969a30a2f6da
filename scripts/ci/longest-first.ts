import { statSync } from 'node:fs'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** The drill of the checkout example, and the seeded tests that take ten minutes or more in a release run. */
const LONG = /\/(package\/checkout\.release|nothing-is-left|books-balance|explored-checkout)\./

/** A smaller test file only registers a suite of other files, which often has hundreds of cases. */
const SUITE_BYTES_MAX = 1_000

/** Without the times of an earlier run Vitest starts large files first, so the longest tests would end long after all others. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).toSorted((one, other) => rankOf(one) - rankOf(other))
  }
}

function rankOf({ moduleId }: TestSpecification): number {
  if (LONG.test(moduleId)) return 0
  return statSync(moduleId).size <= SUITE_BYTES_MAX ? 1 : 2
}
