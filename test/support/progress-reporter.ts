/**
 * Prints a line for each tenth of the test files, and one for each failure, so that a long run shows it early. Vitest's `minimal`
 * reporter adds the details and the summary.
 */
import type { Reporter, TestModule, TestSpecification } from 'vitest/node'

const LINES = 10

export class ProgressReporter implements Reporter {
  #files = 0
  #done = 0
  #passed = 0
  #failed = 0
  #startedAt = 0

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#files = specifications.length
    this.#done = this.#passed = this.#failed = 0
    this.#startedAt = performance.now()
  }

  onTestModuleEnd({ children, relativeModuleId }: TestModule): void {
    this.#done += 1
    this.#passed += [...children.allTests('passed')].length
    for (const test of children.allTests('failed')) {
      this.#failed += 1
      const [cause] = test.result().errors?.[0]?.message.split('\n') ?? []
      process.stdout.write(`failed: ${relativeModuleId} > ${test.fullName}: ${cause}\n`)
    }
    const tenthOf = (done: number): number => Math.floor((done * LINES) / this.#files)
    if (tenthOf(this.#done) === tenthOf(this.#done - 1)) return
    const seconds = Math.round((performance.now() - this.#startedAt) / 1_000)
    const files = `${String(this.#done).padStart(4)} of ${this.#files} files`
    process.stdout.write(`${files} after ${seconds} s: ${this.#passed} tests passed, ${this.#failed} failed\n`)
  }
}
