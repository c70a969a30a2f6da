import { statSync } from 'node:fs'
import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { evenShares, readTimes } from './file-times.ts'

/** The drill of the checkout example: the longest test, in one of the smallest files. */
export const LONGEST = 'test/package/checkout.release.test.ts'

/** Seeded tests that take ten minutes or more. */
const LONG = /\/(nothing-is-left|books-balance|explored-checkout)\./

/** A smaller test file only registers a suite of other files, which often has hundreds of cases. */
const SUITE_BYTES_MAX = 1_000

/** Without the times of an earlier run Vitest starts large files first, so the longest tests would end long after all others. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsOf = readTimes()
    const rank = ({ moduleId, project }: TestSpecification): number => {
      if (project.name === 'heavy') return -secondsOf(relative('.', moduleId))
      if (moduleId.endsWith(LONGEST)) return 0
      if (LONG.test(moduleId)) return 1
      return statSync(moduleId).size <= SUITE_BYTES_MAX ? 2 : 3
    }
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other))
  }

  override async shard(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { index = 1, count = 1 } = this.ctx.config.shard ?? {}
    const pathOf = ({ moduleId }: TestSpecification) => relative('.', moduleId)
    const own = new Set(evenShares(files.map(pathOf), count, readTimes())[index - 1])
    return files.filter((file) => own.has(pathOf(file)))
  }
}
