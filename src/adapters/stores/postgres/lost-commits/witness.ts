/**
 * Witness: shows a new server what the former one had confirmed to this process, and checks a new server before claims. Loaded at its
 * first use. The database decides, so that all processes agree (./lost-commits.functions.sql).
 *
 * @module
 */

import type { Loss } from '../../../../contracts/store/admin/lost-commits.ts'
import type { Store } from '../../../../contracts/store/store.ts'
import { LIST } from '../../../../shared/cli-command.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { toStoreError } from '../connection/errors.ts'
import { unlessBusy } from '../connection/lock-timeout.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import type { MoveChecks } from '../schema/move-check-types.ts'
import { type Statements, statements } from './lost-commits.sql.ts'
import type { RecentJobs } from './recent-jobs.ts'

/** A limit of its own, so that a raise does not wait behind the transactions. */
const CONNECTIONS = { limit: 1, acquireTimeoutMs: 5_000, waitersMax: 100 }
const CHECKING = 'checking a new server for lost commits'

/** An attempt of a call, whose intent a server has confirmed. */
export interface Attempt {
  readonly id: string
  readonly name: string
  readonly attempt: number
}

/** The parts of a store that a check uses. */
export interface WitnessHost extends Pick<Store<unknown>, 'progress'> {
  readonly pool: PgPool
  readonly settings: PostgresSettings
  readonly moves: Pick<MoveChecks, 'transaction'>
}

export class Witness {
  readonly #id = randomUUID()
  readonly #host: WitnessHost
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: Statements
  readonly #warn: (message: string) => void
  #confirmed: Record<'startedMs' | 'counter' | 'atMs', string | null> = { startedMs: null, counter: null, atMs: null }
  #warnedOf: string | undefined

  constructor(host: WitnessHost, warn: (message: string) => void) {
    this.#host = host
    this.#runner = new StatementRunner(new Connections<PgClient>(host.pool, CONNECTIONS), host.settings)
    this.#sql = statements(host.settings.schema)
    this.#warn = warn
  }

  async raise(attempts: readonly Attempt[], jobs: RecentJobs, hasWritten: boolean): Promise<void> {
    const values = { id: this.#id, ...this.#confirmed, calls: JSON.stringify(attempts), hasWritten }
    const askedAtMs = Date.now()
    const [row = {}] = (await this.#runner.ask(this.#sql.raise(values), CHECKING)).rows
    if (typeof row['loss'] === 'string') {
      const { from, to } = JSON.parse(row['loss']) as Loss
      const window = { fromMs: Date.parse(from ?? to), toMs: Date.parse(to) }
      const ages = jobs.agesSince(askedAtMs - (Number(row['at_ms']) - window.fromMs))
      await this.#runner.ask(this.#sql.doubtStarts({ id: this.#id, jobs: JSON.stringify(ages), ...window }), CHECKING)
    }
    this.#confirmed = {
      startedMs: String(row['started_ms']),
      counter: String(row['counter']),
      atMs: String(row['at_ms']),
    }
    this.#report(row['loss'])
  }

  /** @returns whether claims may go on. */
  async check(): Promise<boolean> {
    const [first = {}] = (await this.#runner.ask(this.#sql.check({ tickIds: null, isLast: false }), CHECKING)).rows
    const last = first['answer'] === 'doubt' ? await this.#doubt(first) : first
    this.#report(last['loss'])
    return last['answer'] === 'open'
  }

  async #doubt(row: Record<string, unknown>): Promise<Record<string, unknown>> {
    const { lostTicks } = await import('../../../../domain/schedule/lost-ticks.ts')
    const window = { fromMs: Number(row['from_ms']), toMs: Number(row['to_ms']) }
    const tickIds = JSON.stringify(await lostTicks(this.#host, window))
    const { moves, settings } = this.#host
    const send = async (isLast: boolean) => {
      const sending = moves.transaction((inside) => inside(this.#sql.check({ tickIds, isLast })))
      const result = await unlessBusy(sending).catch((error: unknown) => {
        throw toStoreError(error, CHECKING, settings)
      })
      return result === 'busy' ? {} : (result.rows[0] ?? {})
    }
    const starters = await send(false)
    return starters['answer'] === 'doubt' ? await send(true) : starters
  }

  #report(entry: unknown): void {
    if (typeof entry !== 'string') return
    const { from, to, possible } = JSON.parse(entry) as Loss
    // A process may prove a loss, and then check its server.
    if (this.#warnedOf === `${from} ${possible}`) return
    this.#warnedOf = `${from} ${possible}`
    const cause = possible
      ? `The database may have lost commits from ${from} to ${to}: a standby was promoted, and no process could tell. Work goes on`
      : `The database has lost commits from ${from ?? 'the time of its backup'} to ${to}, in a fail-over or a restore. Calls of that time are in doubt, and serial ids may repeat`
    this.#warn(`${cause}. Follow docs/operate/restore.md. ${LIST} shows the entry until you accept it`)
  }
}
