/**
 * Age text: a span of time in words for operators.
 *
 * @module
 */

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const

/** `38 s`, `12 min`, `3 h`: one unit is enough to spot old entries. */
export function age(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000]
  return `${Math.round(ms / unitMs)} ${unit}`
}
