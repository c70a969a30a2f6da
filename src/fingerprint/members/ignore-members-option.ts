/**
 * The option `ignoreMembers`: checks its paths, which ./path.ts reads.
 *
 * @module
 */

import type { Rule } from '../../shared/option-table.ts'
import { shown } from '../../shared/options.ts'

const PATH = /^(?:(?:^|(?!^)\.)[^.[\]()\s]+(?![^.[])|\[(?:\d+|\*|"(?:[^"\\]|\\["\\])*")\])+$/

export const IGNORE_MEMBERS: Rule<undefined> = { default: undefined, check: checkedPaths }

/** Returns a copy, or undefined for an empty list. */
export function checkedPaths(name: string, paths: readonly string[]): readonly string[] | undefined {
  const wrong = Array.isArray(paths) ? paths.filter((path) => typeof path !== 'string' || !PATH.test(path)) : [paths]
  if (wrong.length === 0) return paths.length === 0 ? undefined : [...paths]
  throw new TypeError(`${name} takes a list of paths such as sentAt or items[*].trace, got ${shown(wrong[0])}`)
}
