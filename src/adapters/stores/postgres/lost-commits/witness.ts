/**
 * Witness: shows a new server what the former one had confirmed to this process, and checks a new server before claims. Loaded at its
 * first use. The database decides, so that all processes agree (./lost-commits.functions.sql).
 *
 * @module
 */

import type { Loss } from '../../../../contracts/store/admin/lost-commits.ts'
import type { Store } from '../../../../contracts/store/store.ts'
import type { DueSchedule } from '../../../../domain/schedule/lost-ticks.ts'
import { LIST } from '../../../../shared/cli-command.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool, PgStatement } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { type Statements, statements } from './lost-commits.sql.ts'
import type { JobMemory } from './recent-jobs.ts'

/** A limit of its own, so that a raise does not wait behind the transactions. */
const CONNECTIONS = { limit: 1, acquireTimeoutMs: 5_000, waitersMax: 100 }
const CHECKING = 'checking a new server for lost commits'
/** So many jobs are put in doubt well within a second. */
const REPORT_JOBS_MAX = 500
const CHECK_TURN_MS = 3_000

/** An attempt of a call, whose intent a server has confirmed. */
export interface Attempt {
  readonly id: string
  readonly name: string
  readonly attempt: number
}

/** A process at one raise of its counter. */
interface WriterState {
  readonly attempts: readonly Attempt[]
  readonly hasWritten: boolean
  /** Those that its workers serve. */
  readonly kinds: readonly string[]
  readonly isClosed: boolean
}

type Row = Record<string, unknown>

/** The parts of a store that a check uses. */
export interface WitnessHost extends Pick<Store<unknown>, 'progress'> {
  readonly pool: PgPool
  readonly settings: PostgresSettings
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

  async raise({ attempts, ...state }: WriterState, memory: JobMemory): Promise<void> {
    const values = { id: this.#id, ...this.#confirmed, ...state, calls: JSON.stringify(attempts) }
    const askedAtMs = Date.now()
    const row = await this.#ask(this.#sql.raise(values))
    const isNewServer = (this.#confirmed.startedMs ?? row['started_ms']) !== row['started_ms']
    if (isNewServer || typeof row['loss'] === 'string') await this.#sendJobs(row, memory, askedAtMs)
    this.#confirmed = {
      startedMs: String(row['started_ms']),
      counter: String(row['counter']),
      atMs: String(row['at_ms']),
    }
    this.#warnOf(row['loss'])
  }

  /** Also if this process has lost nothing, because another one may prove a loss. Ages need no agreement of the clocks. */
  async #sendJobs(raised: Row, { claimed, added }: JobMemory, askedAtMs: number): Promise<void> {
    const loss = typeof raised['loss'] === 'string' ? (JSON.parse(raised['loss']) as Loss) : undefined
    const [fromMs, toMs] = loss === undefined ? [null, null] : [Date.parse(loss.from ?? loss.to), Date.parse(loss.to)]
    const uncheckedFromMs = Number(raised['unchecked_from_ms'] ?? Number.POSITIVE_INFINITY)
    const sinceMs = askedAtMs - (Number(raised['at_ms']) - Math.min(fromMs ?? uncheckedFromMs, uncheckedFromMs))
    const isWhole = claimed.covers(sinceMs) && added.covers(sinceMs)
    const left = [
      ...claimed.since(sinceMs).map((job) => ({ ...job, isClaimed: true })),
      ...added.since(sinceMs).map((job) => ({ ...job, isClaimed: false })),
    ]
    do {
      const part = left.splice(0, REPORT_JOBS_MAX).map(({ atMs, ...job }) => ({ ...job, ageMs: Date.now() - atMs }))
      const values = { id: this.#id, jobs: JSON.stringify(part), isWhole: left.length > 0 ? null : isWhole }
      await this.#ask(this.#sql.report({ ...values, fromMs, toMs }))
    } while (left.length > 0)
  }

  /** @returns whether claims may go on. */
  async check(): Promise<boolean> {
    let row = await this.#ask(this.#sql.check({ tickIds: null }))
    if (row['answer'] === 'doubt') {
      const { lostTicks } = await import('../../../../domain/schedule/lost-ticks.ts')
      const window = { fromMs: Number(row['from_ms']), toMs: Number(row['to_ms']) }
      // Through a function, because the role of a relay or a consumer cannot read the table.
      const { rows } = await this.#runner.ask(this.#sql.dueSchedules(window), CHECKING)
      const tickIds = JSON.stringify(await lostTicks(this.#host, window, [rows as DueSchedule[]]))
      // A caller that waits, and a worker that stops, must not be held for all batches.
      const untilMs = performance.now() + CHECK_TURN_MS
      do row = await this.#ask(this.#sql.check({ tickIds }))
      while (row['answer'] === 'doubt' && performance.now() < untilMs)
    }
    this.#warnOf(row['loss'])
    return row['answer'] === 'open'
  }

  async #ask(statement: PgStatement): Promise<Row> {
    return (await this.#runner.ask(statement, CHECKING)).rows[0] ?? {}
  }

  #warnOf(entry: unknown): void {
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
