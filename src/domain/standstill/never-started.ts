/**
 * Never started: notices a worker, relay, consumer or schedule that the program creates and never uses.
 *
 * A worker or relay may exist only for a later `drain`, so it is reported only if work waits for it (./delayed-unclaimed-work-check.ts).
 *
 * @module
 */

import { mayCheckInBackground } from '../../shared/background-checks-allowed.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { WARN_AFTER_MS, Watchdog } from '../../shared/watchdog/slow-work-watchdog.ts'
import type { DelayedCheck } from './delayed-unclaimed-work-check.ts'

const USES = ['start', 'drain', 'stop']
/** Set by hosts of functions, where a part waits for the invocation that drains it. */
const FUNCTION_HOSTS = ['AWS_LAMBDA_FUNCTION_NAME', 'VERCEL', 'K_SERVICE', 'FUNCTIONS_WORKER_RUNTIME']

export class NeverStarted {
  readonly #reporter: Reporter
  readonly #parts: Map<object, string | DelayedCheck> = new Map()
  #watch: Watchdog | undefined
  #openSteps = 0

  constructor(reporter: Reporter) {
    this.#reporter = reporter
  }

  /** @param ifUnused - The part's name for the warning, or the check of its queue. */
  follow<Part extends object>(part: Part, ifUnused: string | DelayedCheck): Part {
    if (!mayCheckInBackground() || FUNCTION_HOSTS.some((name) => name in process.env)) return part
    const methods = part as Record<string, ((...given: unknown[]) => Promise<unknown>) | undefined>
    for (const name of USES) {
      const use = methods[name]
      if (use === undefined) continue
      methods[name] = (...given) => {
        this.#parts.delete(part)
        return this.after(use(...given))
      }
    }
    this.#parts.set(part, ifUnused)
    this.#watch ??= new Watchdog(WARN_AFTER_MS, () => this.#report())
    return part
  }

  /** The program may start its parts after `step`, such as a migration or the start of another part. */
  async after<T>(step: Promise<T>): Promise<T> {
    this.#openSteps++
    try {
      return await step
    } finally {
      this.#openSteps--
      this.#watch?.restart()
    }
  }

  forget(part: object): void {
    this.#parts.delete(part)
  }

  end(): void {
    this.#parts.clear()
  }

  #report(): void {
    if (this.#openSteps > 0) return
    const unused = [...this.#parts.values()]
    this.#parts.clear()
    this.#watch = undefined
    for (const one of new Set(unused)) if (typeof one !== 'string') one.checkNow()
    const names = unused.filter((one) => typeof one === 'string').join(', ')
    if (names === '') return
    const next = 'Call start() on each, or create it only where and when it runs. once.work() starts all schedules'
    this.#reporter.report('not-started', `Created but not started: ${names}. ${next}`)
  }
}
