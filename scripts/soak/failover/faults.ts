/** Faults: the ways in which a primary is replaced, and their order in a run. Pure. */

export interface Fault {
  /**
   * `reset`, `silent`: a standby is promoted, and this happens to the old connections. `restart`: the server comes back after a crash.
   * `restore`: the processes are stopped, and start on a restore to a point in time.
   */
  readonly kind: 'reset' | 'silent' | 'restart' | 'restore'
  /** For so long the old primary commits what its successor never gets. */
  readonly lagMs: number
}

/** The check for lost commits can miss the last second, so only a lag of this length must be reported. */
export const REPORTED_LAG_MS = 2_500

/** A run begins with these, so that a short one meets each kind. */
const FIRST: readonly Fault[] = [
  { kind: 'reset', lagMs: 0 },
  { kind: 'reset', lagMs: REPORTED_LAG_MS },
  { kind: 'restart', lagMs: 0 },
  { kind: 'reset', lagMs: 300 },
  { kind: 'restore', lagMs: 3_000 },
  { kind: 'silent', lagMs: 0 },
  { kind: 'silent', lagMs: REPORTED_LAG_MS },
]
const RESTORES = 0.06
const RESTARTS = 0.07
const SILENT = 0.2

/** Promotions of a standby that lags, which all processes survive. */
export function laggingFaults(count: number, random: () => number): readonly Fault[] {
  return Array.from({ length: count }, () => ({
    kind: random() < SILENT ? 'silent' : 'reset',
    lagMs: 1 + Math.round(random() * 3_500),
  }))
}

export function faultsOf(count: number, random: () => number, onlyPromotes: boolean): readonly Fault[] {
  const first = FIRST.filter(({ kind }) => !onlyPromotes || kind === 'reset' || kind === 'silent')
  return Array.from({ length: count }, (_, at): Fault => {
    const [kind, lag, length] = [random(), random(), Math.round(random() * 998)]
    if (first[at] !== undefined) return first[at]
    if (kind < RESTORES && !onlyPromotes) return { kind: 'restore', lagMs: 1 + 4 * length }
    if (kind < RESTORES + RESTARTS && !onlyPromotes) return { kind: 'restart', lagMs: 0 }
    const lagMs = lag < 0.3 ? 0 : lag < 0.65 ? 1 + length : REPORTED_LAG_MS + length
    return { kind: kind < RESTORES + RESTARTS + SILENT ? 'silent' : 'reset', lagMs }
  })
}
