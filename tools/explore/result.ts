/**
 * Result of an exploration, and the error that reports its failures.
 *
 * @module
 */

/**
 * A mistake that `explore` has seen by itself, such as a call that has taken effect twice.
 *
 * @remarks
 * The other findings are: a statement that changed rows in two attempts outside a guarded transaction; an effect's `request`
 * that differs between attempts without a deploy; emitted values that come twice after a broken stream; a failed payment of
 * `processing` that changes nothing; and a caught error whose class or fields are not stored.
 *
 * A repeated webhook or `at-least-once` call is no finding.
 */
export interface Finding {
  readonly problem: string
  /** `file:line`, if the stack shows your code. */
  readonly place: string | undefined
}

export interface ExploreFailure {
  /** It begins with the findings of its schedule. */
  readonly problem: string
  /** `file:line` of the first finding, or else of the step at the last fault, or else of the error. */
  readonly place?: string | undefined
  /** What happened, in the names of jobs and steps. The line of a fault begins with `!`. */
  readonly story: readonly string[]
  /** For the option `only`. Undefined if that is set already, or if the failure is not that of one schedule. */
  readonly only?: string | undefined
  /** The error of `check`, a handler or an outside event. */
  readonly cause?: unknown
}

export interface ExploreResult {
  /** The schedules that were run and judged. */
  readonly schedules: number
  /** Everything that was not tried, each with its reason. */
  readonly leftOut: readonly string[]
  /** One for each different problem, the shortest story first. */
  readonly failures: readonly ExploreFailure[]
  /** Those that `check` has not accepted. Each is a failure, unless `strict` is false. */
  readonly findings?: readonly Finding[] | undefined
  /** The names of the `at-least-once` effects that the provider has carried out twice in a schedule. They are no failures. */
  readonly repeated?: readonly string[] | undefined
}

/** `result.failures` has the others. */
const REPORTS_MAX = 3

/** The error of an exploration that has not passed. */
export class ExploreFailed extends Error {
  override readonly name = 'ExploreFailed'
  declare readonly result: ExploreResult

  constructor(result: ExploreResult) {
    const cause = result.failures[0]?.cause
    super(reportOf(result), cause === undefined ? {} : { cause })
    // Not enumerable, because test runners would print every story a second time.
    Object.defineProperty(this, 'result', { value: result })
  }
}

/** Ends one schedule as a failure. */
export class Problem extends Error {
  readonly place: string | undefined

  constructor(message: string, options: ErrorOptions & { readonly place?: string | undefined } = {}) {
    super(message, options)
    this.place = options.place
  }
}

/** Ends the exploration, because its schedules would prove nothing. */
export class NoVerdict extends Problem {}

export const messageOf = (error: unknown): string => String((error as Error | undefined)?.message ?? error)

function reportOf({ schedules, failures, leftOut }: ExploreResult): string {
  const reports = failures.slice(0, REPORTS_MAX).map(({ problem, place, story, only }) => {
    const again = only === undefined ? [] : [`To run only this schedule, add the option only: '${only}'`]
    const lines = story.map((line) => (line.startsWith('!') ? `  ${line}` : `    ${line}`))
    return [place === undefined ? problem : `${place}: ${problem}`, ...lines, ...again].join('\n')
  })
  const count = schedules === 1 ? '1 schedule' : `${schedules} schedules`
  return [...reports, [`Not passed, after ${count}. Left out:`, ...leftOut].join('\n- ')].join('\n\n')
}
