/** A reporter for Vitest that notes each test file in the record as soon as it has ended. Vitest loads the default export. */
import { relative } from 'node:path'
import type { TestModule, Vitest } from 'vitest/node'
import { ProgressReporter } from '../../test/support/progress-reporter.ts'
import { note } from './record.ts'

interface Unhandled {
  readonly message?: string
  readonly VITEST_TEST_PATH?: string
}

export default class RecordReporter extends ProgressReporter {
  readonly #running = new Set<string>()
  /** The problems of files that are not failures of their tests. */
  readonly #outside = new Map<string, string>()
  #vitest: Vitest | undefined
  #errorsSeen = 0

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestModuleQueued({ relativeModuleId }: TestModule): void {
    this.#running.add(relativeModuleId)
  }

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module)
    const unit = module.relativeModuleId
    this.#noteUnhandledErrors()
    this.#running.delete(unit)
    const problems = [...problemsOf(module), this.#outside.get(unit) ?? []].flat()
    note([{ unit, passed: [...module.children.allTests('passed')].length, problems }])
  }

  onTestRunEnd(): void {
    this.#noteUnhandledErrors()
  }

  /** Such an error fails the run but no file, so a resumed run would pass without it. If it names no file, all running ones fail. */
  #noteUnhandledErrors(): void {
    const errors = (this.#vitest?.state.getUnhandledErrors() ?? []) as readonly Unhandled[]
    for (const { message, VITEST_TEST_PATH: path } of errors.slice(this.#errorsSeen)) {
      const problem = `an error outside of a test: ${firstLine(message)}`
      for (const unit of path === undefined ? this.#running : [relative('.', path)]) {
        this.#outside.set(unit, problem)
        note([{ unit, passed: 0, problems: [problem] }])
      }
    }
    this.#errorsSeen = errors.length
  }
}

function problemsOf(module: TestModule): readonly string[] {
  const tests = [...module.children.allTests()]
  const ofTests = tests.flatMap((test) => {
    const { state, errors } = test.result()
    if (state === 'passed') return []
    return state === 'failed'
      ? `${test.fullName}: ${firstLine(errors[0]?.message)}`
      : `skipped, which is a failure: ${test.fullName}`
  })
  const ofSuites = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors())
  const problems = [...ofSuites.map(({ message }) => firstLine(message)), ...ofTests]
  return problems.length === 0 && tests.length === 0 ? ['it has no test'] : problems
}

const firstLine = (message = ''): string => (message.split('\n', 1)[0] ?? '').slice(0, 300)
