/**
 * Paths of members, such as `items[2].price`: how `ignoreMembers` is read, and how a mismatch writes them.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import type { JsonKey } from '../../shared/json-walk.ts'

/** In a pattern: every member or item. In a difference: a member whose name is not shown. */
export const ANY: unique symbol = Symbol('any')

export type Path = readonly (JsonKey | typeof ANY)[]

/** The paths of one `ignoreMembers`. */
export interface Ignored {
  readonly patterns: readonly Path[]
  /** Equal for equal lists in any order. */
  readonly tag: Buffer
}

export const TAG_BYTES = 4
export const NOTHING_IGNORED: Ignored = { patterns: [], tag: Buffer.alloc(TAG_BYTES) }
/**
 * Of a message whose fingerprint is keyed by `encryption`. Its tag is that of no `ignoreMembers`, so a process that has the secret
 * and cannot make the keyed form compares the digests.
 */
export const KEYED: Ignored = { patterns: [], tag: Buffer.alloc(TAG_BYTES, 0xff) }

const PART = /\["((?:[^"\\]|\\.)*)"\]|\[(\d+)\]|([^.[\]]+)/g
const parsed = new WeakMap<readonly string[], Ignored>()

/** @param paths - The result of `checkedPaths`, which does not change. */
export function ignoredOf(paths: readonly string[] | undefined): Ignored {
  if (paths === undefined) return NOTHING_IGNORED
  let ignored = parsed.get(paths)
  if (ignored === undefined) {
    const tag = hash('sha256', JSON.stringify(paths.toSorted()), 'buffer').subarray(0, TAG_BYTES)
    ignored = { patterns: paths.map(patternOf), tag }
    parsed.set(paths, ignored)
  }
  return ignored
}

/** Errors about payloads start their paths with `$`, so that is accepted too. */
function patternOf(path: string): Path {
  return [...path.replace(/^\$(?=[.[])/, '').matchAll(PART)].map(([, quoted, index, name]) => {
    if (quoted !== undefined) return quoted.replaceAll(/\\(.)/g, '$1')
    if (index !== undefined) return Number(index)
    return name === undefined || name === '*' ? ANY : name
  })
}

/** The rests of the patterns that lead through this member. An empty rest means that the member itself is ignored. */
export function inside(patterns: readonly Path[], key: Path[number]): readonly Path[] {
  return patterns.filter(([first]) => first === ANY || first === key).map((pattern) => pattern.slice(1))
}

export function isIgnored(rests: readonly Path[]): boolean {
  return rests.some((rest) => rest.length === 0)
}

const WORD = /^[\p{L}_$@][\p{L}\d_$.:[\]-]{0,47}$/u
const DIGITS_MAX = 4

/**
 * Whether a name looks like a word of the program. In a map the names are users' data, such as e-mail addresses, card numbers
 * and ids, and those must reach neither the table nor a log.
 */
export function isShown(name: string): boolean {
  return WORD.test(name) && name.replaceAll(/\D/g, '').length <= DIGITS_MAX
}

/** The text of a path, which `ignoreMembers` accepts. */
export function pathText(path: Path): string {
  if (path.length === 0) return '(payload)'
  return path.map(partText).join('').replace(/^\./, '')
}

function partText(part: Path[number]): string {
  if (part === ANY) return '.*'
  if (typeof part === 'number') return `[${part}]`
  return part === '$' || /[.[\]]/.test(part) ? `["${part}"]` : `.${part}`
}
