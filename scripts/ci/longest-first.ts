import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** The drill of the checkout example: the longest test, in one of the smallest files. */
export const LONGEST = 'test/package/checkout.release.test.ts'

/** Without the times of an earlier run Vitest starts large files first, so the longest test would end long after all others. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (moduleId.endsWith(LONGEST) ? 0 : 1)
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other))
  }
}
