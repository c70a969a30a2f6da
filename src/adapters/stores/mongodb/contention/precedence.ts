/**
 * Precedence: decides between works that poll for the locks of other processes. Pure.
 *
 * @module
 */

/** Works of about the same age keep no order, because each change of the process costs a poll. */
export const PRECEDENCE_MS = 300

/** A work that polls for locks. */
export interface Blocked {
  readonly id: string
  /** The published locks that stay held until the work goes on. */
  readonly holds: readonly string[]
  readonly wants: readonly string[]
  /** The start of the oldest work that waits for this one, on the clock of this process. */
  readonly sinceMs: number
}

/** Whether a clearly older work wants one of these locks. */
export function isPromised(wants: readonly string[], sinceMs: number, others: readonly Blocked[]): boolean {
  return others.some((other) => other.sinceMs < sinceMs - PRECEDENCE_MS && overlap(other.wants, wants))
}

/** A work counts as being as old as the works that wait for it. Otherwise it could give way to one that needs its locks. */
export function withInheritedAge(own: Blocked, others: readonly Blocked[]): Blocked {
  const behind = others.filter(({ wants }) => overlap(wants, own.holds))
  return { ...own, sinceMs: Math.min(own.sinceMs, ...behind.map(({ sinceMs }) => sinceMs)) }
}

/**
 * Finds a deadlock. A time limit could not tell one from a slow handler, or from a dead process whose locks end soon. Only the
 * work with the highest id sees the whole circle, so only one gives way.
 *
 * @returns A lock of `own` that the holders of its wanted locks wait for, directly or through others.
 */
export function lockInCircle(own: Blocked, others: readonly Blocked[]): string | undefined {
  const lower = others.filter(({ id }) => id < own.id)
  const wanted = new Set(own.wants)
  for (const name of wanted) {
    if (own.holds.includes(name)) return name
    for (const { holds, wants } of lower) if (holds.includes(name)) for (const next of wants) wanted.add(next)
  }
  return undefined
}

function overlap(names: readonly string[], others: readonly string[]): boolean {
  return names.some((name) => others.includes(name))
}
