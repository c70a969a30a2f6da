/**
 * Explore: runs an application without faults, then with each single fault, then with pairs.
 *
 * @module
 */

import { processWide } from '../../src/shared/process-wide.ts'
import { OUTAGE, PAYMENT_FAILS } from './calls.ts'
import { Clock } from './clock.ts'
import { Database } from './database.ts'
import { Network } from './network.ts'
import { type ExploredApp, type ExploreOptions, type ExploreProviders, type Settings, settingsOf } from './options.ts'
import { placeOfError } from './place.ts'
import { Progress } from './progress.ts'
import { ExploreFailed, type ExploreFailure, type ExploreResult, type Finding, NoVerdict, Problem } from './result.ts'
import { NotPossible, Run } from './run.ts'
import { notRepeatable, type Schedule, scheduleOf, textOf, withoutIds } from './schedule.ts'
import { startPglite } from './start-pglite.ts'

/** Schedules that follow the first failure, and may have a shorter story or another problem. */
const AFTER_FAILURE_MAX = 20

/** After a write that no handler sees, these end as they do before it. A cancel or a deploy may not. */
const AS_A_MOMENT_BEFORE = /^(crash$|early |twice (?!start\b))/

/** Explorations change the same globals, so they run one after the other. */
const turns = /* @__PURE__ */ processWide('explorations', () => ({ last: Promise.resolve() as Promise<unknown> }))

/**
 * Runs your unchanged handlers on the real worker, on PGlite in this process, once for each schedule of faults, and checks your
 * books after each. The faults are a crash or a deploy at every moment, each outside event at every moment, a reset, an error, a decline
 * and a lost response for each call, a break of each stream, and a time-out for each statement. A decline, an outage that uses up
 * `attemptsMax`, a possible event and a missing one are combined with each second fault.
 *
 * While it runs, it replaces the clock and the timers, and refuses connections to other servers than the provider. So no other
 * test may run in the same process meanwhile.
 *
 * @remarks
 * A crash runs no `catch` or `finally` block, and the promises of the crashed process never settle. Vitest waits for each
 * `expect(promise).resolves` or `.rejects`, so write `expect(await promise)` in your application's functions.
 *
 * The clock moves `Date`, `performance.now`, the global timers and `AbortSignal.timeout`, but not `node:timers/promises`. A
 * `setTimeout` of more than five seconds in a handler costs five real seconds in each schedule; use `op.sleep`. `Math.random`
 * is seeded, but `node:crypto` is not, and a run that takes other steps under the same faults fails.
 *
 * The first exploration creates a database, and keeps its 40 MB in `node_modules/.cache/effectively-once` for later ones.
 *
 * @throws {ExploreFailed} A schedule has failed, or the schedules would prove nothing. The message tells the shortest stories.
 * @throws {TypeError} An invalid option, or an application on another store than PostgreSQL.
 * @example
 * await explore({
 *   provider: () => fakeProvider(),
 *   app: ({ pool, provider }) => openShop(pool, provider.url),
 *   start: ({ booking }) => booking.start({ ...job, payload }),
 *   possible: { cancel: ({ booking }) => booking.cancel(job) },
 *   check: books,
 * })
 */
export async function explore<App extends ExploredApp, Provider extends ExploreProviders | undefined = undefined>(
  options: ExploreOptions<App, Provider>,
): Promise<ExploreResult> {
  const settings = settingsOf(options as unknown as Settings)
  const first = settings.only === undefined ? { faults: [] } : scheduleOf(settings.only)
  const turn = turns.last.then(() => exploreAlone(settings, first))
  turns.last = turn.catch(() => {})
  const result = await turn
  if (result.failures.length === 0) return result
  const error = new ExploreFailed(result)
  // Runners show the code of the first frame, which should be the test.
  Error.captureStackTrace(error, explore)
  throw error
}

async function exploreAlone(settings: Settings, first: Schedule): Promise<ExploreResult> {
  const db = await startPglite(settings.extensions)
  const network = await Network.start()
  const progress = new Progress()
  try {
    return await new Exploration(settings, new Database(db), network).from(first, progress)
  } finally {
    progress.end()
    await network.stop()
    await db.close()
  }
}

interface Played {
  readonly run: Run
  readonly problem?: Problem | NotPossible | undefined
}

class Exploration {
  readonly #settings: Settings
  readonly #database: Database
  readonly #network: Network
  readonly #startMs = Date.now()
  readonly #failures: ExploreFailure[] = []
  readonly #leftOut = new Set<string>()
  readonly #accepted = new Set<string>()
  readonly #refusals = new Map<string, string>()
  readonly #repeated = new Set<string>()
  readonly #findings = new Map<string, Finding>()
  #usualDeeds: string | undefined
  #schedules = 0
  #calls = 0

  constructor(settings: Settings, database: Database, network: Network) {
    this.#settings = settings
    this.#database = database
    this.#network = network
  }

  /** Breadth first, so that a failure is found with the fewest faults. */
  async from(first: Schedule, progress: Progress): Promise<ExploreResult> {
    const { only, schedulesMax } = this.#settings
    const queue = [first]
    let done = 0
    let afterFailure = 0
    // That schedule is judged against the one without faults.
    if (first.faults[0]?.name === PAYMENT_FAILS) await this.#play({ faults: [] })
    for (const schedule of queue) {
      if (this.#failures.length > 0 && ++afterFailure > AFTER_FAILURE_MAX) break
      if (this.#schedules === schedulesMax) {
        this.#fail(`The exploration needs more than ${schedulesMax} schedules. Raise \`schedulesMax\`.`)
        break
      }
      const { run, problem } = await this.#try(schedule)
      progress.show(++done, queue.length)
      if (problem instanceof NoVerdict) break
      if (problem === undefined && only === undefined) queue.push(...this.#further(schedule, run))
    }
    if (done < queue.length) this.#leftOut.add(`${queue.length - done} or more schedules, because of the failure`)
    if (this.#failures.length === 0 && only === undefined) this.#failIfUntried()
    return {
      schedules: this.#schedules,
      leftOut: [...this.#leftOut, ...this.#neverTried()],
      failures: this.#different(),
      findings: [...this.#findings.values()],
      repeated: [...this.#repeated],
    }
  }

  /** The first run and the first failure are played twice, to see that they can be repeated. */
  async #try(schedule: Schedule): Promise<Played> {
    let { run, problem } = await this.#play(schedule)
    if (problem instanceof NotPossible) return { run, problem }
    const isFirst = problem === undefined ? this.#schedules === 0 : this.#failures.length === 0
    if (isFirst && this.#settings.only === undefined && !(problem instanceof NoVerdict)) {
      const again = await this.#play({ ...schedule, earlier: run.choices.made })
      if (again.problem instanceof NoVerdict) ({ run, problem } = again)
      else if (problem === undefined && again.problem !== undefined) {
        run = again.run
        problem = notRepeatable(`it passed, and then failed with "${again.problem.message}"`)
      } else if (problem !== undefined && again.problem === undefined) {
        problem = notRepeatable(`it failed with "${problem.message}", and then passed`)
      }
    }
    this.#schedules += 1
    this.#calls += run.calls.count
    for (const name of run.accepted) this.#accepted.add(name)
    for (const [name, refusal] of run.refusals) this.#refusals.getOrInsert(name, refusal)
    for (const name of run.findings.repeated) this.#repeated.add(name)
    for (const text of run.leftOut) this.#leftOut.add(text)
    if (problem === undefined && !run.activities.hasRunHandler && schedule.faults.length === 0) {
      problem = new NoVerdict('`start` has run no job and no handler.')
    }
    const findings = [...run.unaccepted]
    for (const finding of findings) this.#findings.set(withoutIds(finding.problem), finding)
    if (problem !== undefined) {
      this.#failures.push({
        problem: [...findings.map((finding) => finding.problem), problem.message].join('\n'),
        place: findings[0]?.place ?? problem.place ?? run.place() ?? placeOfError(problem.cause),
        story: run.story.lines(),
        only: this.#settings.only === undefined ? textOf(schedule) : undefined,
        cause: problem.cause,
      })
    }
    return { run, problem }
  }

  async #play(schedule: Schedule): Promise<Played> {
    const { signal } = this.#settings
    const world = () => ({ clock: new Clock(this.#startMs), database: this.#database, network: this.#network, signal })
    const run = new Run(this.#settings, world(), schedule, this.#usualDeeds)
    try {
      if (!(await this.#database.restore())) {
        await new Run(this.#settings, world(), schedule).prepare().catch(asTypeError)
        await this.#database.restore()
      }
      await run.play()
      if (schedule.faults.length === 0) this.#usualDeeds = run.findings.deeds
      return { run }
    } catch (error) {
      if (error instanceof Problem || error instanceof NotPossible) return { run, problem: error }
      throw error
    }
  }

  /** The schedules with one more fault, after the last one of this run. */
  #further({ faults }: Schedule, { choices: { made } }: Run): Schedule[] {
    const last = faults.at(-1)
    if (faults.length === this.#settings.faultsMax) return []
    const follows = (name: string) =>
      last === undefined || (last.name === 'deploy' ? name === 'rollback' : this.#turns(last.name))
    return made.flatMap((offer, choice) =>
      choice <= (last?.choice ?? -1)
        ? []
        : offer.faults
            .filter((name) => follows(name) && !(offer.isSilent && AS_A_MOMENT_BEFORE.test(name)))
            .map((name) => ({ faults: [...faults, { choice, name }], earlier: made })),
    )
  }

  /** Whether the fault sends the job down a path that the run without faults has not taken. */
  #turns(fault: string): boolean {
    return (
      fault === OUTAGE ||
      /^(decline$|late |never |payment )/.test(fault) ||
      Object.hasOwn(this.#settings.possible ?? {}, fault.replace(/ \d$/, ''))
    )
  }

  #failIfUntried(): void {
    const { expected, possible, provider } = this.#settings
    for (const name of ['start', ...Object.keys({ ...expected, ...possible })]) {
      if (this.#accepted.has(name)) continue
      const refusal = this.#refusals.get(name)
      const why = refusal === undefined ? 'returned false.' : `been refused, as with ${refusal}`
      this.#fail(`"${name}" was never tried: it has always ${why}`)
    }
    for (const path of Object.keys(this.#settings.processing ?? {})) {
      if (!this.#accepted.has(`settling ${path}`))
        this.#fail(`No payment at ${path} was settled: no call has that path, or its event has never been accepted.`)
    }
    if (provider !== undefined && this.#calls === 0)
      this.#fail('No call has reached the `url` of `provider`, so none was broken.')
  }

  #fail(problem: string): void {
    this.#failures.push({ problem, story: [] })
  }

  #neverTried(): string[] {
    const { only, faultsMax, next, strict, processing, customers = 1, provider } = this.#settings
    if (only !== undefined) return ['all other schedules, because of `only`']
    return [
      faultsMax === 1
        ? 'pairs of faults, because `faultsMax` is 1'
        : 'a second fault after a crash, a broken call, statement or commit, or an early or repeated event; and any third fault',
      ...(next === undefined ? ['a deploy, because `next` is not given'] : []),
      ...(strict
        ? []
        : [
            'a 401, a 409, a 5xx, a time-out, a failed statement, a conflict and a lost commit, because `strict` is false',
          ]),
      ...(processing === undefined && provider !== undefined
        ? ['a payment that is processing first, because `processing` is not given']
        : []),
      ...(customers === 1 ? ['a race between customers, because `customers` is 1'] : []),
      'a race inside transactions, as between a read and a write of one row, because PGlite runs one transaction at a time',
      'a frozen process, a fail-over, and an outage that outlasts the keys of the provider',
    ]
  }

  #different(): ExploreFailure[] {
    const byProblem = new Map<string, ExploreFailure>()
    for (const failure of this.#failures.toSorted((one, other) => one.story.length - other.story.length)) {
      // One mistake shows in many schedules, with other books each time.
      const [first = ''] = withoutIds(failure.problem).split('\n')
      const problem = this.#findings.has(first) ? first : withoutIds(failure.problem)
      if (!byProblem.has(problem)) byProblem.set(problem, failure)
    }
    return [...byProblem.values()]
  }
}

/** A problem of the set-up is not that of a schedule. */
function asTypeError(error: unknown): never {
  throw error instanceof Problem ? new TypeError(`explore: ${error.message}`, { cause: error.cause }) : error
}
