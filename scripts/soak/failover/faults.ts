/** Faults: the ways in which a primary is replaced, and their order in a run. Pure. */

export interface Fault {
  /** What happens to the connections to the old primary. The processes are stopped during a restore. */
  readonly kind: 'reset' | 'silent' | 'restore'
  /** For so long the old primary commits what its successor never gets. */
  readonly lagMs: number
}

/** The check for lost commits can miss the last second, so only a lag of this length must be reported. */
export const REPORTED_LAG_MS = 2_500

/** A run begins with these, so that a short one meets each kind. */
const FIRST: readonly Fault[] = [
  { kind: 'reset', lagMs: 0 },
  { kind: 'reset', lagMs: REPORTED_LAG_MS },
  { kind: 'silent', lagMs: REPORTED_LAG_MS },
  { kind: 'restore', lagMs: 3_000 },
  { kind: 'silent', lagMs: 0 },
]
const RESTORES = 0.06
const SILENT = 0.25

export function faultsOf(count: number, random: () => number, canRestore: boolean): readonly Fault[] {
  const first = FIRST.filter(({ kind }) => canRestore || kind !== 'restore')
  return Array.from({ length: count }, (_, at): Fault => {
    const [kind, lag, length] = [random(), random(), Math.round(random() * 1_000)]
    if (first[at] !== undefined) return first[at]
    if (kind < RESTORES && canRestore) return { kind: 'restore', lagMs: 2_000 + 2 * length }
    const lagMs = lag < 0.3 ? 0 : lag < 0.65 ? 1 + length : REPORTED_LAG_MS + length
    return { kind: kind < RESTORES + SILENT ? 'silent' : 'reset', lagMs }
  })
}
