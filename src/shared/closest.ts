/**
 * Closest: the known name that a mistyped one most likely means.
 *
 * @module
 */

/** Units and bounds come last in our names. Other libraries leave them out or put them first: `timeout`, `maxAttempts`. */
const AFFIXES = /^(max|min)|(max|min|ms|millis|seconds)$/g
const CHARACTERS_PER_EDIT = 4
const EDITS_MAX = 2

/** Undefined if no name is close. */
export function closest(given: string, known: readonly string[]): string | undefined {
  const name = letters(given)
  const editsMax = Math.min(EDITS_MAX, Math.floor(name.length / CHARACTERS_PER_EDIT))
  for (let edits = 0; edits <= editsMax; edits++) {
    const found = known.find((other) => isWithin(edits, name, letters(other)))
    if (found !== undefined) return found
  }
  const stem = name.replaceAll(AFFIXES, '')
  return known.find((other) =>
    stem === '' ? letters(other) === `${name}ms` : letters(other).replaceAll(AFFIXES, '') === stem,
  )
}

function letters(name: string): string {
  return name.toLowerCase().replaceAll(/[-_ ]/g, '')
}

/** An edit adds, removes or replaces one character, or swaps two neighbours. */
function isWithin(edits: number, a: string, b: string): boolean {
  if (a === b) return true
  if (edits === 0) return false
  let at = 0
  while (a[at] === b[at]) at++
  const after = (inA: number, inB: number) => isWithin(edits - 1, a.slice(at + inA), b.slice(at + inB))
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at]
  return after(1, 1) || after(1, 0) || after(0, 1) || (isSwap && after(2, 2))
}
