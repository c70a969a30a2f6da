/** Verdict: keeps wrong results apart from work that was not finished. Both fail a run. Pure. */

const NOT_FINISHED = /^(I12|not reached):/
const SHOWN_MAX = 50

export interface Verdict {
  readonly lines: readonly string[]
  /** For the last line of the run. */
  readonly summary: string
  readonly exitCode: 0 | 1 | 3
}

/** @param findings - Undefined if the run failed before its checks. */
export function verdictOf(findings: readonly string[] | undefined): Verdict {
  if (findings === undefined) return { lines: [], summary: 'failed before its checks', exitCode: 1 }
  const violations = findings.filter((one) => !NOT_FINISHED.test(one))
  const unfinished = findings.filter((one) => NOT_FINISHED.test(one))
  const guarantees = findings.map((one) => one.split(':')[0])
  return {
    lines: [
      ...[...new Set(guarantees)].map((name) => `${guarantees.filter((one) => one === name).length} times ${name}`),
      ...unfinished.slice(0, SHOWN_MAX).map((one) => `NOT FINISHED ${one}`),
      ...violations.slice(0, SHOWN_MAX).map((one) => `VIOLATION ${one}`),
    ],
    summary: `${violations.length} violations${unfinished.length > 0 ? `, ${unfinished.length} not finished` : ''}`,
    exitCode: violations.length > 0 ? 1 : unfinished.length > 0 ? 3 : 0,
  }
}
