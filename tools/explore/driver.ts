/**
 * Driver: lets one process go on, one transaction or call at a time, and moves the clock if that process sleeps.
 *
 * A process that holds nothing and is not done either sleeps, or waits for input that the driver cannot see, such as an import.
 * Its time-outs look like sleeps, and must not fire on a slow machine. So a long timer is only skipped after a long silence.
 *
 * @module
 */

import { nextTurn } from '../../src/shared/fake-timer-safe-waits.ts'
import { type Clock, withTimers } from './clock.ts'
import type { Database } from './database.ts'
import type { Network } from './network.ts'
import type { Held, Process } from './process.ts'
import { NoVerdict, Problem } from './result.ts'
import { quoted } from './transactions.ts'

export interface World {
  readonly clock: Clock
  readonly database: Database
  readonly network: Network
  readonly signal: AbortSignal | undefined
}

/** Turns of the event loop after which a process has done all that it can do without input. */
const CALM_TURNS = 3
const PASSES_MAX = 10_000
/** Silences are counted in real milliseconds. A timer up to this length is skipped after a twentieth of it. */
const SHORT_MS = 5_000
const SPEED = 20
const SILENCE_MAX_MS = 30_000
/** A worker without a running job only sleeps while a limit holds its jobs back. */
const LIMIT_WAIT_MS = 1_000

export class Driver {
  readonly #world: World
  /** Decides about a fault at this moment, and returns whether the process may go on. */
  readonly #mayPass: (process: Process) => Promise<boolean>
  /** The process that was let through last. */
  current: Process | undefined
  /** Whether a call waits for an answer that never comes. */
  isUnanswered: () => boolean = () => false
  #problem: Problem | undefined
  #passes = 0
  #skipsUntilMs = 0
  #hasSkippedLong = false

  constructor(world: World, mayPass: (process: Process) => Promise<boolean>) {
    this.#world = world
    this.#mayPass = mayPass
  }

  /** Ends the run from a callback. */
  fail(problem: Problem): void {
    this.#problem ??= problem
  }

  /** Runs `work` in the process until it has ended and the process holds nothing. Undefined: the process has crashed. */
  async run<T>(
    process: Process,
    what: Process['runs'],
    work: () => T | Promise<T>,
  ): Promise<PromiseSettledResult<T> | undefined> {
    const { clock, database } = this.#world
    let ended: PromiseSettledResult<T> | undefined
    this.current = process
    process.runs = what
    // The worker's own timers are polls. Its jobs are marked by ./activities.ts.
    void Promise.allSettled([withTimers(what !== 'worker', async () => await work())]).then(
      ([result]) => (ended = result),
    )
    for (let silentMs = 0; process.isAlive;) {
      this.current = process
      await this.#settle()
      const held = process.held.find(({ isTransaction }) => !isTransaction || !database.isTaken)
      if (clock.fireOne()) continue
      if (held !== undefined) {
        silentMs = 0
        await this.#pass(process, held)
      } else if (ended !== undefined && !database.isTaken && !process.isServing) return ended
      else if (clock.nowMs < this.#skipsUntilMs) clock.stepTowards(this.#skipsUntilMs)
      else if (this.isUnanswered()) clock.stepTowards(clock.nowMs + SILENCE_MAX_MS)
      else await this.#wait(process, ++silentMs)
    }
    return undefined
  }

  async #pass(process: Process, held: Held): Promise<void> {
    if (++this.#passes > PASSES_MAX)
      throw new Problem(`The work has not ended after ${PASSES_MAX} transactions and calls.`)
    if (!(await this.#mayPass(process))) return
    process.held.splice(process.held.indexOf(held), 1)
    await held.pass()
  }

  async #settle(): Promise<void> {
    const { clock, network, signal } = this.#world
    for (let calm = 0, turns = 0; calm < CALM_TURNS && turns < SHORT_MS; turns++) {
      // A socket on 127.0.0.1 needs a few turns, unless its client has not read a large response.
      await (network.isBusy && turns > 50 ? clock.realMillisecond() : nextTurn())
      calm = network.isBusy ? 0 : calm + 1
    }
    signal?.throwIfAborted()
    if (this.#problem !== undefined) throw this.#problem
    if (network.hasSilentClient)
      throw new Problem(
        'The application has connected to the provider, and sends no HTTP request. SMTP and other protocols cannot be explored.',
        { place: network.place() },
      )
  }

  async #wait(process: Process, silentMs: number): Promise<void> {
    const { clock, database } = this.#world
    // Before its first claim a worker may still load its code, which takes long on a busy machine.
    const hasClaimed = typeof process.worker?.health().lastAnswerAgeMs === 'number'
    const isLimited = process.runs === 'worker' && hasClaimed && !process.isWorking
    const atMs = Math.min(clock.awaitedAtMs, isLimited ? clock.nowMs + LIMIT_WAIT_MS : Number.POSITIVE_INFINITY)
    const isLong = atMs - clock.nowMs > SHORT_MS
    if (silentMs > SILENCE_MAX_MS) throw new NoVerdict('The application waits for something that explore cannot see.')
    const patienceMs = isLong && !this.#hasSkippedLong ? SHORT_MS : Math.min(atMs - clock.nowMs, SHORT_MS) / SPEED
    if (silentMs < patienceMs || atMs === Number.POSITIVE_INFINITY) return await clock.realMillisecond()
    if (isLong && database.isTaken && process.held.length > 0) {
      const cure = 'Inside a transaction, use `tx` or a guarded pool.'
      const { statement } = process.statements
      const problem = `A statement waits for the open transaction, because PGlite runs one at a time: ${quoted(statement)}`
      throw new NoVerdict(`${problem}. ${cure}`, { place: statement.place() })
    }
    this.#hasSkippedLong ||= isLong
    this.#skipsUntilMs = atMs
  }
}
