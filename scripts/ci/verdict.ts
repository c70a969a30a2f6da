/** The result of CI, from Vitest's JSON reports and the exit codes of all steps. */
import { readFileSync } from 'node:fs'

interface Assertion {
  readonly status: string
  readonly fullName: string
  readonly failureMessages?: readonly string[] | null
}

export interface Report {
  readonly testResults: readonly {
    readonly name: string
    readonly status: string
    readonly startTime?: number
    readonly endTime?: number
    readonly message?: string
    readonly assertionResults: readonly Assertion[]
  }[]
}

export interface Verdict {
  /** For people; the last one is `N passed, N failed`. */
  readonly lines: readonly string[]
  readonly ok: boolean
}

/**
 * Anything that neither passed nor failed proved nothing, so it fails CI; so does a file without a result.
 *
 * @param reports - Vitest's report of each step that runs tests, by the step's name.
 * @param failed - Steps that ended with another code than 0. Each counts as one failure, unless its report names
 *   the tests that failed.
 * @param passedSteps - How many steps without a report count as passed.
 */
export function verdict(
  reports: Readonly<Record<string, unknown>>,
  failed: readonly string[],
  passedSteps = 0,
): Verdict {
  const lines: string[] = []
  const otherSteps = failed.filter((step) => !(step in reports))
  let passed = passedSteps
  let failures = otherSteps.length
  let isComplete = true
  for (const [step, report] of Object.entries(reports)) {
    const counted = isReport(report) ? count(report) : undefined
    if (counted === undefined) lines.push(`the step ${step} left no report`)
    else lines.push(...counted.lines)
    if (counted?.passed === 0) lines.push(`the step ${step}: no test passed`)
    const named = counted?.failures ?? 0
    if (failed.includes(step) && counted !== undefined && named === 0) {
      lines.push(`the step ${step} failed although no test did: an error outside of a test, or the time was up`)
    }
    passed += counted?.passed ?? 0
    failures += named === 0 && (counted === undefined || failed.includes(step)) ? 1 : named
    isComplete &&= counted !== undefined && counted.passed > 0 && counted.skipped === 0
  }
  lines.push(...otherSteps.map((step) => `the step ${step} failed`))
  return { lines: [...lines, `${passed} passed, ${failures} failed`], ok: failures === 0 && isComplete }
}

interface Counted {
  readonly lines: readonly string[]
  readonly passed: number
  readonly failures: number
  readonly skipped: number
}

function count(report: Report): Counted {
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults)
  const failed = tests.filter(({ status }) => status === 'failed')
  const skipped = tests.filter(({ status }) => status !== 'passed' && status !== 'failed')
  const broken = report.testResults.filter(
    ({ status, assertionResults }) =>
      status === 'failed' && !assertionResults.some((assertion) => assertion.status === 'failed'),
  )
  return {
    lines: [
      ...failed.flatMap(({ fullName, failureMessages }) => [`failed: ${fullName}`, ...startOf(failureMessages?.[0])]),
      ...broken.map(({ name, message = '' }) => `failed before its tests ran: ${name} ${message.split('\n')[0]}`),
      ...skipped.map(({ fullName }) => `skipped, which fails CI: ${fullName}`),
    ],
    passed: tests.filter(({ status }) => status === 'passed').length,
    failures: failed.length + broken.length,
    skipped: skipped.length,
  }
}

/** A long log is read from its end, so the cause is repeated there. */
function startOf(message: string | undefined): readonly string[] {
  return (message?.split('\n', 3) ?? []).map((line) => `  ${line.trim().slice(0, 300)}`)
}

/** Undefined if the file is missing or cut off. */
export function readReport(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    return undefined
  }
}

export function isReport(report: unknown): report is Report {
  return typeof report === 'object' && report !== null && 'testResults' in report && Array.isArray(report.testResults)
}
