/**
 * Moves on PostgreSQL: the checks before a part of the application starts to work, and the acts after a move or a copy.
 *
 * The database itself recognises a dump (`is_copy` in ./copies.functions.sql). A physical copy looks exactly like a standby after
 * a fail-over. Only the application knows the difference, so it names its environment.
 *
 * @module
 */

import type {
  Adoption,
  CopyReset,
  MoveStore,
  Restore,
  RestorePlan,
} from '../../../../../contracts/store/admin/after-database-move.ts'
import type { Act } from '../../../../../contracts/store/admin-act.ts'
import { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgPool, PgResult } from '../../connection/driver-types.ts'
import { actError, otherEnvironment, toStoreError } from '../../connection/errors.ts'
import { unlessBusy } from '../../connection/lock-timeout.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { owned } from '../../connection/type-parsers.ts'
import type { MoveChecks, Send, Tables } from '../../schema/move-check-types.ts'
import { withClient } from '../../schema/schema.ts'
import { type Statements, statements } from './move.sql.ts'
import { planRestore } from './restore.ts'

/** A limit of its own, so that a check does not wait for a transaction slot. */
const CONNECTIONS = { limit: 2, acquireTimeoutMs: 5_000, waitersMax: 1_000 }
/** These transactions read whole tables. */
const TRANSACTION_MS = 600_000

export class PostgresMoves implements MoveStore, MoveChecks {
  readonly #pool: PgPool
  readonly #settings: PostgresSettings
  readonly ownEnvironment: string | undefined
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: Statements

  constructor(pool: PgPool, settings: PostgresSettings, environment?: string) {
    this.#pool = pool
    this.#settings = settings
    this.ownEnvironment = environment
    this.#runner = new StatementRunner(new Connections<PgClient>(pool, CONNECTIONS), settings)
    this.#sql = statements(settings.schema)
  }

  async admit(tables: Tables): Promise<void> {
    await this.prepare(tables)
    await this.requireEnvironment()
  }

  /** `admit` for any environment. */
  async prepare(tables: Tables): Promise<void> {
    const { rows } = await this.#runner.ask(this.#sql.look({ tables, renews: true }), 'checking the tables')
    if (rows[0]?.['behind'] !== true) return
    await this.transaction((send) => send(this.#sql.lift())).catch((error: unknown) => {
      throw toStoreError(error, 'lifting sequences that are behind their tables', this.#settings)
    })
  }

  async requireEnvironment(): Promise<void> {
    const environment = this.ownEnvironment
    if (environment === undefined) return
    const ask: Send = (statement) => this.#runner.ask(statement, 'checking the environment')
    const stored =
      nameIn(await ask(this.#sql.environment())) ??
      nameIn(await ask(this.#sql.nameEnvironment({ environment, replace: false })))
    if (stored !== environment) throw otherEnvironment(String(stored), environment, this.#settings)
  }

  /** The database's name for its environment, or else this store's. */
  async environment(): Promise<string | undefined> {
    return nameIn(await this.#runner.ask(this.#sql.environment(), 'checking the environment')) ?? this.ownEnvironment
  }

  async requireAllRows(): Promise<void> {
    await this.#runner.ask(this.#sql.visible({ tables: '%' }), 'checking the tables')
  }

  async adopt(act: Act, environment: string | undefined): Promise<Adoption> {
    const result = await this.#act('adopting the database', (send) => this.#adopt(send, act, environment))
    return result === 'busy' ? { answer: result, lifted: [], renumbered: 0 } : result
  }

  async resetCopy(act: Act, environment: string, dryRun: boolean): Promise<CopyReset> {
    const nothing = { outbox: 0, inbox: 0, operations: 0 }
    const result = await this.#act('resetting a copy', async (send): Promise<CopyReset> => {
      const [row = {}] = (await send(this.#sql.unfinished({ quotedSchema: this.#settings.schema }))).rows
      // A dump brings the name and the leases of its original.
      const mayBeOriginal = row['is_copy'] !== true
      const hasName = nameIn(await send(this.#sql.environment())) === environment
      if (mayBeOriginal && hasName) return { answer: 'unchanged', ...nothing }
      const counts = {
        outbox: Number(row['outbox']),
        inbox: Number(row['inbox']),
        operations: Number(row['operations']),
        ...(Number(row['schedules']) > 0 && { schedules: Number(row['schedules']) }),
      }
      if (mayBeOriginal && row['in_use'] === true) return { answer: 'inUse', ...counts }
      if (dryRun) return { answer: 'dryRun', ...counts }
      await send(this.#sql.deleteUnfinished())
      await this.#trustServer(send)
      await this.#adopt(send, act, environment)
      await send(this.#sql.audit({ ...act, act: 'database.reset', detail: JSON.stringify(counts) }))
      return { answer: 'reset', ...counts }
    })
    return result === 'busy' ? { answer: result, ...nothing } : result
  }

  /** @internal */
  async restored(act: Act, restore: Restore): Promise<RestorePlan> {
    const { schema } = this.#settings
    const { window, tickIds, confirm } = restore
    const result = await this.#act('preparing a restored database', async (send): Promise<RestorePlan | TypeError> => {
      const [row = {}] = (await send(this.#sql.unfinished({ quotedSchema: schema }))).rows
      const planned = await planRestore(send, schema, restore)
      if (planned instanceof TypeError) return planned
      const [found, carryOut] = planned
      const messages = window === undefined ? 0 : Number(row['outbox']) + Number(row['inbox'])
      const plan = { ...found, messages, ticks: tickIds.length }
      if (window !== undefined && row['in_use'] === true) return { answer: 'inUse', ...plan }
      if (!confirm) return { answer: 'planned', ...plan }
      if (window !== undefined) {
        await this.#adopt(send, act, undefined)
        await this.#trustServer(send)
      }
      await send(this.#sql.audit({ ...act, act: 'database.restored', detail: JSON.stringify({ ...window, ...plan }) }))
      await carryOut()
      return { answer: 'restored', ...plan }
    })
    if (result instanceof TypeError) throw result
    return result === 'busy' ? { answer: result, operations: [], messages: 0, ticks: 0, sequences: [] } : result
  }

  async #adopt(send: Send, act: Act, environment: string | undefined): Promise<Adoption> {
    // First, because the audit has a sequence too.
    const [lift = {}] = (await send(this.#sql.lift())).rows
    const [late = {}] = (await send(this.#sql.renumber())).rows
    const lifted = String(lift['lifted']).split(',').filter(Boolean)
    const renumbered = Number(lift['renumbered']) + Number(late['renumbered'])
    const wasCopy = (await send(this.#sql.adopt())).rows[0]?.['was_copy'] === true
    const former = nameIn(await send(this.#sql.environment()))
    const isRenamed = environment !== undefined && environment !== former
    if (isRenamed) await send(this.#sql.nameEnvironment({ environment, replace: true }))
    const isChanged = wasCopy || isRenamed || lifted.length > 0 || renumbered > 0
    if (isChanged) {
      const detail = JSON.stringify({ lifted, renumbered, environment, formerEnvironment: former })
      await send(this.#sql.audit({ ...act, act: 'database.adopt', detail }))
    }
    return { answer: isChanged ? 'adopted' : 'unchanged', lifted, renumbered }
  }

  async #trustServer(send: Send): Promise<void> {
    await send(this.#sql.seeServer())
    await send(this.#sql.trustServer())
  }

  #act<T>(doing: string, work: (send: Send) => Promise<T>): Promise<T | 'busy'> {
    const acting = this.transaction(async (send) => {
      await send(this.#sql.visible({ tables: '%' }))
      return await work(send)
    })
    return unlessBusy(acting).catch((error: unknown) => {
      throw actError(error, doing, this.#settings)
    })
  }

  transaction<T>(work: (send: Send) => Promise<T>): Promise<T> {
    const place = { pool: this.#pool, schema: this.#settings.schema }
    return withClient(place, AbortSignal.timeout(TRANSACTION_MS), async (client) => {
      const send: Send = ({ text, values = [] }) => client.query(owned({ text, values }))
      await send({ text: 'begin isolation level read committed' })
      await send(this.#sql.limit({ statementMs: String(TRANSACTION_MS) }))
      const result = await work(send)
      await send({ text: 'commit' })
      return result
    })
  }
}

function nameIn({ rows }: PgResult): string | undefined {
  return rows[0]?.['environment'] as string | undefined
}
