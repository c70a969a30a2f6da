/** The recorded seconds of the heavy test files, and their division among machines. ./write-times.ts records them. */
import { readFileSync } from 'node:fs'

export const TIMES_FILE = 'scripts/ci/heavy-seconds.json'

/** A new file starts early, because it may be long. */
const UNKNOWN_SECONDS = 30
/** Starting a process and importing a file, which Vitest's report leaves out. */
const START_SECONDS = 2

/** @returns the seconds of a file, by its path from the root. */
export function readTimes(): (path: string) => number {
  const recorded = JSON.parse(readFileSync(TIMES_FILE, 'utf8')) as Readonly<Record<string, number>>
  return (path) => START_SECONDS + (recorded[path] ?? UNKNOWN_SECONDS)
}

/** Each file, the longest first, goes to the share with the least work. Every machine must get the same result. */
export function evenShares(paths: readonly string[], count: number, secondsOf: (path: string) => number): string[][] {
  const shares = Array.from({ length: count }, () => ({ seconds: 0, paths: [] as string[] }))
  for (const path of paths.toSorted().sort((one, other) => secondsOf(other) - secondsOf(one))) {
    const least = shares.reduce((one, other) => (other.seconds < one.seconds ? other : one))
    least.seconds += secondsOf(path)
    least.paths.push(path)
  }
  return shares.map((share) => share.paths)
}
