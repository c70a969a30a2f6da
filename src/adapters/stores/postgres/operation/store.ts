/**
 * Operations on PostgreSQL: the gate in front of the work's first statement, the record behind its last.
 *
 * @module
 */

import { asLegacyOperation, OTHER_TRANSACTION } from '../../../../contracts/store/legacy.ts'
import type {
  Attempt,
  CommitVerdict,
  FoundRecord,
  InnerClaim,
  NewRecord,
  OpenOperation,
  OpenOptions,
  OperationRecord,
  OperationStore,
  OperationTransaction,
  PurgedOperations,
  StatementResult,
  UnfinishedRecord,
  UserStatement,
  WorkFailure,
} from '../../../../contracts/store/operation.ts'
import type { OutboxRow } from '../../../../contracts/store/outbox.ts'
import type { PurgeBatch } from '../../../../contracts/store/retention.ts'
import type { OperationVerdict } from '../../../../contracts/store/transaction.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { classify, sqlState, violatedConstraint } from '../connection/classify.ts'
import type { Connections } from '../connection/connections.ts'
import { readOnly, toOnceError } from '../connection/errors.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/handle.ts'
import { asBytes, owned } from '../connection/own-types.ts'
import { type PostgresSettings, withoutName } from '../connection/settings.ts'
import { batchPort, sendBatch } from '../connection/wire/batch.ts'
import { isPlainValue } from '../connection/wire/wire.ts'
import { libraryClient } from '../libraries/transaction.ts'
import { outboxInsertIf } from '../outbox/insert.ts'
import { PostgresRetention } from '../retention/batch.ts'
import { failureOf } from '../transaction/failure.ts'
import { type PostgresGuard, PostgresTransaction } from '../transaction/transaction.ts'
import { inYourTransaction, requireTransaction } from '../transaction/transaction-check.ts'
import { type HandledTransaction, transactionBehind } from '../transaction/user-handle.ts'
import { LookupGroup } from './lookup.ts'
import { OPERATION_CONSTRAINT, type OperationStatements, operationStatements } from './statements.ts'
import { verifyCommit } from './verify-commit.ts'

type OperationGuard = PostgresGuard<OperationVerdict, NewRecord | undefined>

const VERDICTS: Readonly<Record<string, Exclude<OperationVerdict, 'claimed'>>> = {
  EO001: 'busy',
  EO002: 'recorded',
  EO003: 'otherPayload',
}

export class PostgresOperations<C extends PgClient> implements OperationStore<C> {
  readonly #connections: Connections<C>
  readonly #settings: PostgresSettings
  readonly #sql: OperationStatements
  readonly #retention: PostgresRetention<C>
  readonly #guard: OperationGuard
  readonly #lookups: LookupGroup<FoundRecord>

  constructor(connections: Connections<C>, settings: PostgresSettings) {
    this.#connections = connections
    this.#settings = settings
    this.#sql = operationStatements(settings.schema)
    this.#retention = new PostgresRetention(connections, settings)
    this.#guard = operationGuard(this.#sql, settings)
    this.#lookups = new LookupGroup((ids) => this.#fetch(ids))
  }

  openGuarded(attempt: Attempt, { gated, isolation, idleTimeoutMs }: OpenOptions): Promise<OperationTransaction<C>> {
    return this.#connections.acquire(attempt.scope).then((client) => {
      const gate = gated ? this.#sql.gate(attempt, idleTimeoutMs) : this.#sql.open(idleTimeoutMs)
      return new PostgresTransaction(client, this.#connections, this.#settings, { gate, isolation }, this.#guard)
    })
  }

  readonly ownOpen: unknown = Reflect.get(this, 'open')
  open(attempt: Attempt, options: OpenOptions): Promise<OpenOperation<C>> {
    return this.openGuarded(attempt, options).then(asLegacyOperation)
  }

  lookup(id: string): Promise<FoundRecord | undefined> {
    return this.#lookups.find(id)
  }

  async running(id: string): Promise<boolean> {
    try {
      const { rows } = await this.#connections.use(this.#settings.answerTimeoutMs, (client) =>
        client.query(owned(this.#sql.running(id))),
      )
      return rows[0]?.['running'] === true
    } catch (error) {
      throw toOnceError(error, 'asking whether an operation is running', this.#settings)
    }
  }

  verifyCommit(attempt: Attempt, boundMs: number): Promise<CommitVerdict> {
    return verifyCommit(this.#connections, this.#sql, attempt, boundMs, this.#settings)
  }

  async statement(
    record: Omit<NewRecord, 'outcome'>,
    user: UserStatement,
    outcomeBytesMax: number,
  ): Promise<StatementResult> {
    const single = this.#sql.single(record, user, outcomeBytesMax)
    try {
      const { rows } = await this.#once(single)
      return { kind: 'stored', outcome: String(rows[0]?.['outcome']) }
    } catch (error) {
      return isOurConflict(error, this.#settings) ? await this.#lost(record.id) : this.#statementFailed(error)
    }
  }

  /** Somebody's record is there; an expired one makes room. */
  async #lost(id: string): Promise<StatementResult> {
    try {
      await this.#once(this.#sql.removeExpired(id))
      return { kind: 'lost' }
    } catch (error) {
      return this.#statementFailed(error)
    }
  }

  #statementFailed(error: unknown): StatementResult {
    if (error instanceof OnceError) throw error
    // A value of the user that cannot be sent.
    if (error instanceof TypeError) return { kind: 'failed', error }
    const kind = classify(error)
    if (kind === 'connection') return { kind: 'unresolved' }
    if (kind === 'retry') return { kind: 'retry' }
    if (kind === 'statement') {
      this.#settings.prepare = false
      return { kind: 'retry' }
    }
    // A table that is missing or forbidden may be one of the application's own. The server names tables without schema.
    const ours =
      String(error).includes(this.#settings.schema.replaceAll('"', '')) || String(error).endsWith(' operation')
    const own = (kind === 'schema' || kind === 'privilege') && !ours
    return { kind: 'failed', error: own ? error : toOnceError(error, 'running the statement', this.#settings) }
  }

  /** One statement on a client of its own: as a batch where its values allow, which asks the server for less. */
  #once(statement: PgStatement): Promise<PgResult> {
    const { answerTimeoutMs, prepare } = this.#settings
    return this.#connections.use(answerTimeoutMs, (client) => {
      const port = (statement.values ?? []).every(isPlainValue) ? batchPort(client) : null
      if (port === null) return client.query(owned(prepare ? statement : withoutName(statement)))
      return new Promise((resolve, reject) => {
        sendBatch(client, port, [statement], prepare, (error, [result]) => {
          if (error === null && result !== undefined) resolve(result)
          else reject(error ?? new Error('the statement gave no answer'))
        })
      })
    })
  }

  handleOf(tx: unknown): C | undefined {
    return libraryClient(tx, this.#settings.schema.replaceAll('"', '')) as C | undefined
  }

  assertTransaction(tx: C): Promise<void> {
    return requireTransaction(tx, this.#settings)
  }

  async addIn(tx: C, rows: readonly OutboxRow[]): Promise<void> {
    try {
      // A ROLLBACK may lie in front of this in the driver's queue; then both statements would commit by themselves, each
      // with an id of its own (B43).
      const { rows: ids } = await tx.query(owned({ text: 'select pg_catalog.pg_current_xact_id()::text as xid' }))
      const insert = outboxInsertIf(this.#settings.schema, rows, String(ids[0]?.['xid']))
      if ((await tx.query(withoutName(insert))).rowCount === rows.length) return
      throw new OnceError('NOT_A_TRANSACTION', 'The transaction ended before the messages were added')
    } catch (error) {
      throw inYourTransaction(error, 'adding messages', this.#settings)
    }
  }

  async claimIn(tx: C, attempt: Attempt): Promise<InnerClaim> {
    try {
      const { rows } = await tx.query(owned(this.#sql.claim(attempt)))
      const [verdict, transactionId] = String(rows[0]?.['answer']).split(' ')
      return { verdict: verdict as OperationVerdict, transactionId }
    } catch (error) {
      throw inYourTransaction(error, 'claiming an operation', this.#settings)
    }
  }

  async lookupIn(tx: C, id: string): Promise<FoundRecord | undefined> {
    try {
      const { rows } = await tx.query(owned(withoutName(this.#sql.lookup([id]))))
      return toRecords(rows, this.#settings)[0]
    } catch (error) {
      throw inYourTransaction(error, 'looking up an operation', this.#settings)
    }
  }

  async succeedIn(
    tx: C,
    record: NewRecord,
    transactionId: string,
  ): Promise<'stored' | 'lost' | typeof OTHER_TRANSACTION> {
    try {
      const { rowCount } = await tx.query(withoutName(this.#sql.recordIf(record, transactionId)))
      return rowCount === 1 ? 'stored' : OTHER_TRANSACTION
    } catch (error) {
      if (isOurConflict(error, this.#settings)) return 'lost'
      throw inYourTransaction(error, 'storing the outcome', this.#settings)
    }
  }

  purge(batch: PurgeBatch): Promise<PurgedOperations> {
    return this.#retention.purge('operations', batch)
  }

  overdueMs(graceMs: number): Promise<number> {
    return this.#retention.overdueMs('operations', graceMs)
  }

  isUsed(tx: C): boolean {
    return transactionBehind(tx)?.written.isPossible ?? true
  }

  usedBeside(tx: C): HandledTransaction['usedBeside'] {
    return transactionBehind(tx)?.usedBeside
  }

  failureOf(error: unknown): WorkFailure {
    return failureOf(error, this.#settings)
  }

  async #fetch(ids: readonly string[]): Promise<readonly FoundRecord[]> {
    const statement = this.#sql.lookup(ids)
    // As it is sent: another one may have switched it off by the time of the answer.
    const { prepare, answerTimeoutMs } = this.#settings
    try {
      const { rows } = await this.#connections.use(answerTimeoutMs, (client) =>
        client.query(owned(prepare ? statement : withoutName(statement))),
      )
      return toRecords(rows, this.#settings)
    } catch (error) {
      if (prepare && classify(error) === 'statement') {
        this.#settings.prepare = false
        return await this.#fetch(ids)
      }
      throw toOnceError(error, 'looking up operations', this.#settings)
    }
  }
}

/** The gate asks whether the key is free, and the primary key of the record has the last word. */
function operationGuard(sql: OperationStatements, settings: PostgresSettings): OperationGuard {
  return {
    doing: { ask: 'claiming the operation', commit: 'storing the outcome' },
    asksBeforeCommit: false,
    verdictOfRow: () => 'claimed',
    verdictOfError: (error) => VERDICTS[sqlState(error) ?? ''],
    record(record, transactionId) {
      if (record === undefined) return []
      return [transactionId === undefined ? sql.record(record) : sql.recordIf(record, transactionId)]
    },
    endOfError: (error) => (isOurConflict(error, settings) ? 'exists' : undefined),
  }
}

function isOurConflict(error: unknown, settings: PostgresSettings): boolean {
  return (
    classify(error) === 'conflict' &&
    violatedConstraint(error, settings.schema.replaceAll('"', '')) === OPERATION_CONSTRAINT
  )
}

/** One row without an id says that there is no record; a standby is refused whatever it has. */
function toRecords(rows: readonly Record<string, unknown>[], settings: PostgresSettings): FoundRecord[] {
  if (rows[0]?.['standby'] !== false) throw readOnly(settings)
  return rows.filter((row) => row['id'] !== null).map(toRecord)
}

function toRecord(row: Record<string, unknown>): FoundRecord {
  const { state, outcome } = row
  const named = {
    id: String(row['id']),
    token: String(row['token']),
    scope: String(row['scope']),
    fingerprint: {
      mode: row['fingerprint_mode'] as OperationRecord['fingerprint']['mode'],
      keyId: textOrNull(row['fingerprint_key']),
      value: bytesOf(row['fingerprint']) as Uint8Array,
    },
  }
  if (state !== 'succeeded' && state !== 'rejected') {
    const leaseLeftMs = Number(row['lease_left_ms'] ?? 0)
    return { ...named, state: state as UnfinishedRecord['state'], leaseLeftMs: leaseLeftMs > 0 ? leaseLeftMs : null }
  }
  return {
    ...named,
    state,
    ...(row['not_applied'] === true ? { notApplied: true } : {}),
    outcomeVersion: Number(row['outcome_version']),
    outcome: textOrNull(outcome),
    response: bytesOf(row['response']),
  }
}

/** Through a library, bytes arrive as text. */
function bytesOf(value: unknown): Uint8Array | undefined {
  if (typeof value === 'string') return asBytes(value)
  return value instanceof Uint8Array ? value : undefined
}

function textOrNull(value: unknown): string | null {
  return typeof value === 'string' ? value : null
}
