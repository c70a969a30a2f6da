/**
 * Terminate stale sessions: a process that is stopped inside a step keeps its row locks after its lease has ended, and the same step of its
 * successor would wait for them until the step's time limit.
 *
 * Each step carries an advisory lock that names its operation and fence. If a step of a later fence waits for it, its session is
 * ended. No work is lost by that, because a fenced step can never commit.
 *
 * @module
 */

import type { Lease } from '../../../../contracts/store/job/job-store.ts'
import { Watchdog } from '../../../../shared/watchdog/slow-work-watchdog.ts'
import { SchemaLocks } from '../connection/advisory-locks.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import type { Statements } from './steps.sql.ts'

const LOOK_MS = 500
const LOOKS_WAITING_MAX = 10_000

export class FrozenSteps {
  readonly #runner: StatementRunner<PgClient>
  readonly #locks: SchemaLocks
  readonly #sql: Statements

  constructor(pool: PgPool, settings: PostgresSettings, sql: Statements) {
    // Outside the limit on our transactions, which blocked steps may have used up.
    const limits = { limit: 1, acquireTimeoutMs: settings.answerTimeoutMs, waitersMax: LOOKS_WAITING_MAX }
    this.#runner = new StatementRunner(new Connections(pool, limits), settings)
    this.#locks = new SchemaLocks(settings.schema)
    this.#sql = sql
  }

  /** The first number of the advisory lock. The second one is the fence. */
  tagOf({ id }: Lease): number {
    return this.#locks.keyParts(id).classId | 0
  }

  /** Ends the steps of earlier owners that block `step`, until it is closed. */
  watch(lease: Lease, step: { readonly isClosed: boolean }): void {
    if (lease.fence === 1n) return
    const watch: Watchdog = new Watchdog(LOOK_MS, () => {
      if (step.isClosed) return
      const statement = this.#sql.endFrozen({ tag: this.tagOf(lease), fence: String(lease.fence) })
      this.#runner.ask(statement, 'ending the step of an earlier owner').then(
        () => watch.restart(),
        // For instance, the session belongs to another role. The step then waits, and is reported as slow.
        () => {},
      )
    })
  }
}
