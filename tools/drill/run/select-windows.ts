/**
 * Selects the windows that `only` names.
 *
 * @module
 */

import type { FoundWindow } from './find-windows.ts'

/** Joins the two faults in the name of a pair. */
const THEN = ', then '

/** A full name chooses one window, although it may also be a part of other names. Case is ignored. */
export function matching(found: readonly FoundWindow[], text: string): readonly FoundWindow[] {
  const wanted = text.trim().toLowerCase()
  const exact = found.filter(({ name }) => name.toLowerCase() === wanted)
  return exact.length > 0 ? exact : found.filter(({ name }) => name.toLowerCase().includes(wanted))
}

export const namesPair = (text: string): boolean => text.includes(THEN)

/** The second faults of a window are found in its run, so the name of a pair first chooses that window. */
export const firstFaultOf = (text: string): string => text.split(THEN, 1)[0] ?? text

/** @throws {TypeError} One of `only` matches no window. */
export function named(found: readonly FoundWindow[], only: readonly string[]): readonly FoundWindow[] {
  return only.flatMap((text) => {
    const matches = matching(found, text)
    if (matches.length > 0) return matches
    throw new TypeError(
      `no window matches "${text}"; the windows are:\n${found.map(({ name }) => `  ${name}`).join('\n')}`,
    )
  })
}

/** Adds the windows that share a run with a chosen one, and keeps the order of `found`. */
export function withEqualOnes(found: readonly FoundWindow[], chosen: readonly FoundWindow[]): readonly FoundWindow[] {
  const runs = new Set(chosen.map(({ name, equalTo }) => equalTo ?? name))
  return found.filter(({ name, equalTo }) => runs.has(equalTo ?? name))
}
