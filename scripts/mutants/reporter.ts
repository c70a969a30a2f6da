/** Writes the results of a mutant's tests. Vitest's JSON report has only the stack of an error, and that does not show a time-out. */
import { writeFileSync } from 'node:fs'
import type { Reporter, TestCase, TestModule } from 'vitest/node'

/** Full names of tests. */
export interface TestRun {
  readonly passed: readonly string[]
  /** Those that failed for another reason than a time-out. */
  readonly failed: readonly string[]
  /** Also hooks, and the whole run. */
  readonly timedOut: readonly string[]
  /** Why there is no result of the tests. */
  readonly error?: string | undefined
}

export const REPORT = 'report.json'

/** The limits of Vitest's tests and hooks, of `expect.poll`, of `vi.waitFor` (./mark-waits.ts), and of the waits in test/support. */
const TIME_OUT = /^(Test|Hook) timed out in |^Matcher did not succeed in time|^Timed out in wait|^not within \d+ ms/

interface Failure {
  readonly message?: string
  readonly cause?: unknown
}

function isTimeOut(error: Failure | undefined): boolean {
  return error != null && (TIME_OUT.test(error.message ?? '') || isTimeOut(error.cause as Failure | undefined))
}

export class MutantReporter implements Reporter {
  readonly #run = { passed: [] as string[], failed: [] as string[], timedOut: [] as string[] }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result()
    // Mutants name their tests with spaces between the levels.
    const name = test.fullName.replaceAll(' > ', ' ')
    if (state === 'passed') this.#run.passed.push(name)
    // Later errors come from the clean-up after the first.
    if (state === 'failed') this.#run[isTimeOut(errors[0]) ? 'timedOut' : 'failed'].push(name)
    // After each test, because the runner's bound may end this process.
    this.#write()
  }

  onTestModuleEnd(module: TestModule): void {
    const [error] = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors())
    if (isTimeOut(error)) this.#run.timedOut.push('a hook')
    const hasResults = this.#run.passed.length + this.#run.failed.length > 0
    this.#write(hasResults ? undefined : (error?.message ?? 'no test has the name'))
  }

  #write(error?: string): void {
    writeFileSync(REPORT, JSON.stringify({ ...this.#run, error } satisfies TestRun))
  }
}
