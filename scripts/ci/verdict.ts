/** The result of CI, from Vitest's JSON reports and the exit codes of all steps. */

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
 * @param reports - Vitest's report of each npm script that runs tests, by the script's name.
 * @param failed - npm scripts that ended with another code than 0. Each counts as one failure, unless its report names
 *   the tests that failed.
 */
export function verdict(reports: Readonly<Record<string, unknown>>, failed: readonly string[]): Verdict {
  const lines: string[] = []
  const otherSteps = failed.filter((script) => !(script in reports))
  let passed = 0
  let failures = otherSteps.length
  let isComplete = true
  for (const [script, report] of Object.entries(reports)) {
    const counted = isReport(report) ? count(report) : undefined
    if (counted === undefined) lines.push(`npm run ${script} left no report`)
    else lines.push(...counted.lines)
    if (counted?.passed === 0) lines.push(`npm run ${script}: no test passed`)
    const named = counted?.failures ?? 0
    if (failed.includes(script) && counted !== undefined && named === 0) {
      lines.push(`npm run ${script} failed although no test did: an error outside of a test, or the time was up`)
    }
    passed += counted?.passed ?? 0
    failures += named === 0 && (counted === undefined || failed.includes(script)) ? 1 : named
    isComplete &&= counted !== undefined && counted.passed > 0 && counted.skipped === 0
  }
  lines.push(...otherSteps.map((script) => `npm run ${script} failed`))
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

export function isReport(report: unknown): report is Report {
  return typeof report === 'object' && report !== null && 'testResults' in report && Array.isArray(report.testResults)
}
