/**
 * Count placeholders: how many values the text of a user's statement asks for.
 *
 * In a statement that carries values of ours after the user's, one value too few would be taken from ours and written into
 * the user's row.
 *
 * @module
 */

import { codeOf } from '../transaction/strip-literals.ts'

/** A name may hold a `$` too. */
const PLACEHOLDER = /(?<![\w$])\$(\d+)/g

/** The highest `$n` of the text; 0 = it has none. */
export function highestPlaceholder(text: string): number {
  let highest = 0
  for (const [, position] of codeOf(text).matchAll(PLACEHOLDER)) {
    highest = Math.max(highest, Number(position))
  }
  return highest
}
