/**
 * Skips: a case that cannot check its claim ends here, so that it is not taken for passed.
 *
 * @module
 */

import { type Capabilities, type ConformanceCase, skipReason } from './case.ts'

class Skip extends Error {}

/** Ends the running case as skipped. Only for an ability that the contract calls optional. */
export function skip(reason: string): never {
  throw new Skip(reason)
}

/** Returns the `run` of a published case, which reports a skip and does not throw it. */
export function reportingSkips<Harness extends Capabilities>(
  each: ConformanceCase<Harness>,
): ConformanceCase<Harness>['run'] {
  // oxlint-disable-next-line no-console -- A runner without `onSkip` shows the case as passed.
  const print = (reason: string) => console.warn(`effectively-once: skipped "${each.name}": ${reason}`)
  return async (harness, onSkip = print) => {
    const reason = skipReason(each, harness) ?? (await attempt(each, harness))
    if (reason !== undefined) onSkip(reason)
    // A plain loop can read the reason. The type stays `void`, because `node:test` accepts no other from a test.
    return reason as undefined
  }
}

async function attempt<Harness>(each: ConformanceCase<Harness>, harness: Harness): Promise<string | undefined> {
  try {
    await each.run(harness)
    return undefined
  } catch (error) {
    if (error instanceof Skip) return error.message
    throw error
  }
}
