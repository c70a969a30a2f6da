import { inject } from 'vitest'

/**
 * The size of an open-ended test: `npm test` takes a sample, the heavy run takes more, and `npm run test:release` the
 * most. Mutants run any file with the sample. ./sized-files.ts lists the files that have several sizes.
 */
export function sized<T>(sample: T, more: T, most: T = more): T {
  if (inject('release') === true) return most
  return inject('heavy') === true ? more : sample
}

/** The same for the cases of the longest seeded tests. Only `check:release -- --all` takes the most, and a release run a quarter. */
export function caseCount(sample: number, more: number, most: number): number {
  return sized(sample, more, process.env['SEEDED_CASES'] === 'all' ? most : Math.max(more, Math.ceil(most / 4)))
}

/** The variants of one claim: CI takes the first `count`, and mutants and the release run take all. */
export function firstInCi<T>(count: number, variants: readonly T[]): readonly T[] {
  return sized(variants, variants.slice(0, count), variants)
}

/** The same for a long list of cases, of which CI takes every `nth`. */
export function everyNthInCi<T>(nth: number, cases: readonly T[]): readonly T[] {
  return cases.filter((_, at) => at % sized(1, nth, 1) === 0)
}
