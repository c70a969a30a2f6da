/**
 * Suites: the cases of a store as they are published.
 *
 * @module
 */

import type { ConformanceCase } from '../case.ts'
import { reportingSkips, skip } from '../skip.ts'
import { lackOf, type StoreFeature } from './features.ts'
import type { StoreHarness } from './harness.ts'

export interface StoreCase extends ConformanceCase<StoreHarness> {
  readonly requires?: readonly StoreFeature[] | undefined
}

/** The cases, each of which requires these features too. */
export function requiring(features: readonly StoreFeature[], cases: readonly StoreCase[]): readonly StoreCase[] {
  return cases.map((each) => ({ ...each, requires: [...features, ...(each.requires ?? [])] }))
}

/** Like `requiring`, and each case reports a skip if the store lacks something. */
export function suite(features: readonly StoreFeature[], cases: readonly StoreCase[]): readonly StoreCase[] {
  return requiring(features, cases).map((each) => ({
    ...each,
    run: reportingSkips<StoreHarness>({ ...each, run: (harness) => each.run(checking(harness, each.requires)) }),
  }))
}

/** A harness need not have `storeLacks`, so the opened store is checked too. */
function checking(harness: StoreHarness, features: readonly StoreFeature[] = []): StoreHarness {
  return {
    lacks: (need) => harness.lacks(need),
    async open() {
      const opened = await harness.open()
      const [reason] = features.flatMap((feature) => lackOf(opened.store, feature) ?? [])
      if (reason === undefined) return opened
      await opened.close()
      return skip(reason)
    },
  }
}
