/**
 * Conformance: contracts are proved by cases that are data, so that any test runner can run them: ours, or that of an
 * adapter's author.
 *
 * @module
 */

/** One claim about an adapter. `run` throws (node:assert) when it does not hold. */
export interface ConformanceCase<Harness> {
  /** A claim in the present tense, with the ids that it proves. */
  readonly name: string
  /** A capability that the case needs; a harness without it skips the case and says why. */
  readonly needs?: string | undefined
  /** Parts, optional members and traits of a store that the case needs. `skipReason` checks them together with `needs`. */
  readonly requires?: readonly string[] | undefined
  /**
   * Throws if the claim does not hold.
   *
   * @param onSkip - Gets the reason if the case does not apply. Unlike `skipReason`, this includes abilities that show only
   *   while the case runs. Default: the name of the case and the reason are printed.
   */
  run(harness: Harness, onSkip?: (reason: string) => void): Promise<void>
}

/** The capabilities of a harness. */
export interface Capabilities {
  /** Returns undefined if the harness has the capability, otherwise the reason why not. */
  lacks(need: string): string | undefined
  /** The same for an entry of `requires`; `partialHarness` answers from the store. Default: `run` looks at the opened store. */
  storeLacks?(feature: string): string | undefined
}

/** Why a case does not apply to a harness; undefined if it must run, or if only `run` can find out. */
export function skipReason(
  { needs, requires = [] }: Pick<ConformanceCase<never>, 'needs' | 'requires'>,
  harness: Capabilities,
): string | undefined {
  const missing = requires.map((feature) => harness.storeLacks?.(feature)).find((reason) => reason !== undefined)
  return missing ?? (needs === undefined ? undefined : harness.lacks(needs))
}
