/**
 * The guarded transaction on PostgreSQL, for every kind: it turns the server's answers into verdicts and ends.
 *
 * A `PostgresHooks` has the statements of one kind. ./gated-transaction.ts decides in which round trip they travel.
 *
 * @module
 */

import type { Isolation } from '../../../../contracts/store/operation/operation-store.ts'
import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
} from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { endByVerdict } from '../../../../domain/transaction/early-end.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { classify, sqlState } from '../connection/classify.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/driver-types.ts'
import { insideAnother, toOnceError } from '../connection/errors.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { outboxWrites } from '../outbox/insert.ts'
import { failureOf } from './failure.ts'
import { type CommitResult, GatedTransaction, type Prelude } from './gated-transaction.ts'
import { type Statements, statements } from './transaction.sql.ts'

/** The question and the record of one kind. */
export interface PostgresHooks<Verdict, Record> {
  /** For error messages: "while claiming the operation". */
  readonly doing: { readonly ask: string; readonly commit: string }
  /** True if the gate writes, or can refuse without an error. It then never shares a round trip with COMMIT. */
  readonly asksBeforeCommit: boolean
  /** The verdict if the gate returned a row. */
  verdictOfRow(answer: PgResult, session: HookSession): Verdict | Promise<Verdict>
  /** The verdict if the gate raised an error; undefined if the error is not a verdict. */
  verdictOfError(error: unknown, session: HookSession): Verdict | Promise<Verdict> | undefined
  /**
   * The statements before COMMIT, if any. Outside the transaction `transactionId` the first one must raise EO004 or touch
   * no row. Without an id the work has sent nothing, so it cannot have ended the transaction.
   */
  record(record: Record, transactionId: string | undefined): PgStatement[]
  /** Gets the results of those statements. */
  committed?(results: readonly PgResult[]): void
  /** The end if an error of those statements is a lost race. */
  endOfError(error: unknown): 'exists' | 'fenced' | undefined
}

/** Lets the hooks ask a further question. */
export type HookSession = Pick<GatedTransaction<PgClient>, 'query' | 'rollback'>

export interface Question {
  /** The first statement after BEGIN. Its row has the transaction's id as `xid`. */
  readonly gate: PgStatement
  /** Follows the gate with a snapshot of its own, and refuses by raising an error. */
  readonly check?: PgStatement | undefined
  /** Called before the commit if the check has returned no row. */
  readonly onEmptyCheck?: (() => void) | undefined
  readonly isolation: Isolation | undefined
}

/** BEGIN DEFERRABLE fails with this code if the pool gave us a client inside another transaction. */
const INSIDE_ANOTHER = '25001'
const ENDED_BY_WORK = 'EO004'

export class PostgresTransaction<C extends PgClient, Verdict extends AnyVerdict, Record>
  implements GuardedTransaction<C, Verdict, Record>
{
  readonly tx: C
  readonly #gated: GatedTransaction<C>
  readonly #onEmptyCheck: Question['onEmptyCheck']
  readonly #hooks: PostgresHooks<Verdict, Record>
  readonly #settings: PostgresSettings
  /** A plain value where possible, so that the usual commit waits for no promise. */
  #verdict: Verdict | Promise<Verdict> | undefined

  constructor(
    client: C,
    connections: Connections<C>,
    settings: PostgresSettings,
    { gate, check, onEmptyCheck, isolation }: Question,
    hooks: PostgresHooks<Verdict, Record>,
    prelude?: Prelude,
  ) {
    const opening = check === undefined ? [beginOf(isolation), gate] : [beginOf(isolation), gate, check]
    this.#gated = new GatedTransaction(client, connections, opening, settings)
    this.tx = this.#gated.handle.tx
    this.#hooks = hooks
    this.#onEmptyCheck = onEmptyCheck
    this.#settings = settings
    if (prelude !== undefined) this.#gated.beginWith(prelude)
  }

  get isAsked(): boolean {
    return this.#verdict !== undefined || this.#gated.isAsked
  }

  get isClosed(): boolean {
    return this.#gated.isClosed
  }

  get conflict(): unknown {
    return this.#gated.handle.conflict
  }

  get outage(): unknown {
    return this.#gated.handle.fullDisk
  }

  get hasMetLoss(): boolean {
    return this.#gated.handle.hasMetLoss
  }

  ask(): Promise<Verdict> {
    return Promise.resolve(this.#ask())
  }

  commit(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    if (!this.isAsked && !this.#hooks.asksBeforeCommit) return this.#commit(record, outbox, undefined)
    const verdict = this.#ask()
    if (verdict instanceof Promise) return verdict.then((known) => this.#commitIfAllowed(known, record, outbox))
    return this.#commitIfAllowed(verdict, record, outbox)
  }

  async now(): Promise<Date> {
    const { rows } = await this.#gated.query(sqlOf(this.#settings).now(), true)
    return new Date(Math.floor(Number(rows[0]?.['ms'])))
  }

  /** One of our own statements in this transaction. */
  query(statement: PgStatement): Promise<PgResult> {
    return this.#gated.query(statement)
  }

  /** A failed transaction counts as untouched, because it can only be rolled back. */
  async untouched(): Promise<boolean> {
    if (!this.#gated.isAsked) return true
    const opened = await this.#gated.begin()
    const current = await this.query(sqlOf(this.#settings).assignedId()).catch(() => opened)
    return current.rows[0]?.['xid'] === opened.rows[0]?.['xid']
  }

  rollback(): Promise<'rolledBack' | 'lost'> {
    return this.#gated.rollback()
  }

  abort(reason: Error): void {
    this.#gated.abort(reason)
  }

  #ask(): Verdict | Promise<Verdict> {
    const { passed } = this.#gated
    this.#verdict ??=
      passed === undefined
        ? this.#gated.begin().then(
            (answer) => this.#verdictOfRow(answer),
            (error: unknown) => this.#verdictOfError(error),
          )
        : this.#verdictOfRow(passed)
    return this.#verdict
  }

  #verdictOfRow(answer: PgResult): Verdict | Promise<Verdict> {
    const verdict = this.#hooks.verdictOfRow(answer, this.#gated)
    if (verdict instanceof Promise) return verdict.catch((error: unknown) => this.#verdictOfError(error))
    this.#verdict = verdict
    return verdict
  }

  #verdictOfError(error: unknown): Verdict | Promise<Verdict> {
    const verdict = this.#hooks.verdictOfError(error, this.#gated)
    if (verdict === undefined) throw this.#storeError(error, this.#hooks.doing.ask)
    return verdict
  }

  #commitIfAllowed(verdict: Verdict, record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    const refusal = endByVerdict(verdict)
    if (refusal !== undefined) return this.rollback().then(() => refusal)
    return this.#commit(record, outbox, String(this.#gated.passed?.rows[0]?.['xid']))
  }

  /** Without `transactionId` nothing has been sent, and BEGIN and the gate travel with COMMIT. */
  #commit(record: Record, outbox: readonly OutboxRow[], transactionId: string | undefined): Promise<CommitEnd> {
    const { schema } = this.#settings
    if (this.#gated.checked?.rowCount === 0) this.#onEmptyCheck?.()
    const last = this.#hooks.record(record, transactionId)
    if (transactionId === undefined) {
      if (outbox.length > 0) last.push(...outboxWrites(schema, outbox, null))
      if (last.length === 0) return this.rollback().then(() => 'committed')
      return this.#gated.commit(last).then((result) => this.#endOf(result))
    }
    // A record checks that the transaction is still ours. Without one the tags of the answers show it, or else the seal.
    if (last.length === 0 && !this.#gated.isIntact) last.push(sqlOf(this.#settings).seal({ transactionId }))
    if (outbox.length > 0) last.push(...outboxWrites(schema, outbox, transactionId))
    return this.#gated.commit(last).then((result) => this.#endOf(result))
  }

  #endOf(result: CommitResult): CommitEnd | Promise<CommitEnd> {
    switch (result.kind) {
      case 'committed':
        this.#hooks.committed?.(result.results)
        return result.results[0]?.rowCount === 0 ? 'endedByWork' : 'committed'
      case 'unknown':
        return 'unresolved'
      case 'rolledBack':
        return this.#whyRolledBack(result.error)
    }
  }

  /** Throws if the reason is not a race. `error` is undefined if the server answered COMMIT with ROLLBACK. */
  async #whyRolledBack(error: unknown): Promise<CommitEnd> {
    // Without a verdict so far, the gate travelled with COMMIT and the error may be its own.
    this.#verdict ??= this.#hooks.verdictOfError(error, this.#gated)
    const refusal = this.#verdict === undefined ? undefined : endByVerdict(await this.#verdict)
    const end = refusal ?? this.#hooks.endOfError(error)
    if (end !== undefined) return end
    if (sqlState(error) === ENDED_BY_WORK) return 'endedByWork'
    if (failureOf(error, this.#settings) === 'retry') return 'conflict'
    if (error === undefined || classify(error) === 'aborted') {
      throw new OnceError(
        'NOT_A_TRANSACTION',
        'A statement in the callback failed and the callback caught its error, so everything was rolled back',
        { cause: error, hint: 'Let the error leave the callback, or run that statement inside a savepoint.' },
      )
    }
    if (classify(error) === 'replica' && this.#gated.passed !== undefined) {
      throw new OnceError(
        'NOT_A_TRANSACTION',
        'The callback made its transaction read-only, so nothing can be stored',
        {
          cause: error,
          hint: 'Remove SET TRANSACTION READ ONLY, or run it inside a savepoint.',
        },
      )
    }
    throw this.#storeError(error, this.#hooks.doing.commit)
  }

  #storeError(error: unknown, doing: string): unknown {
    return sqlState(error) === INSIDE_ANOTHER
      ? insideAnother(this.#settings, error)
      : toOnceError(error, doing, this.#settings)
  }
}

const BEGIN: PgStatement = { name: 'eo_begin_deferrable', text: 'begin deferrable' }

/** The gate checks DEFERRABLE to see that BEGIN has run. BEGIN is prepared because parsing it costs as much as running it. */
function beginOf(isolation: Isolation | undefined): PgStatement {
  if (isolation === undefined) return BEGIN
  return { name: `eo_begin_${isolation.replace(' ', '_')}`, text: `begin isolation level ${isolation}, deferrable` }
}

const sqlOfStores = new WeakMap<PostgresSettings, Statements>()

function sqlOf(settings: PostgresSettings): Statements {
  const sql = sqlOfStores.get(settings) ?? statements(settings.schema)
  sqlOfStores.set(settings, sql)
  return sql
}
