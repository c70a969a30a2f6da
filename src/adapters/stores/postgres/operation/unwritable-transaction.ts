/**
 * Unwritable transaction: a state of the work's transaction in which a joined call cannot write, although a connection of its own could.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { classify, sqlState } from '../connection/classify.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/driver-types.ts'
import { type PostgresSettings, withoutName } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import { blocked, goesThroughPool, joinedClient } from '../guarded/client-for-nested-calls.ts'
import { withMembers } from '../guarded/pool-proxy.ts'
import { statements } from '../transaction/transaction.sql.ts'
import { type HandledTransaction, transactionBehind } from '../transaction/user-handle.ts'

const ABORTED_STATE = '25P02'
/** Read-only, by the server and by our own functions, and a role without rights. */
const REFUSED_STATES: readonly unknown[] = ['25006', 'EO005', '42501']

/** The table and the count of direct statements at the last check that found the transaction writable. */
const cleared = /* @__PURE__ */ new WeakMap<HandledTransaction, string>()
/** The count of direct statements before the last joined call that the server has not refused. So its role can read our records. */
const readable = /* @__PURE__ */ new WeakMap<HandledTransaction, number>()
const LOOKUP = '/* effectively-once:operation.lookup_in '

/**
 * Whether a cursor is open, or a statement on `tx` has set a role or a mode that forbids writes to `table`. The server is asked
 * beforehand, because a refused write would fail the whole transaction.
 *
 * @param schema - Quoted.
 */
export async function isUnwritable(tx: PgClient, schema: string, table: string): Promise<boolean> {
  const transaction = transactionBehind(tx)
  if (transaction === undefined || transaction.isCutOff) return false
  if (transaction.openCursors > 0) return true
  const state = `${schema}.${table} ${transaction.directStatements}`
  if (!transaction.isUsedDirectly || cleared.get(transaction) === state) return false
  const question = statements(schema).mayWrite({ schemaName: schema.replaceAll('"', ''), tableName: table })
  // The call's own statement meets a failed transaction or a lost connection too, and reports it.
  const answer = await joinedClient(tx)
    .query(owned(question))
    .catch(() => undefined)
  const row = answer?.rows[0]
  if (row === undefined) return false
  // A guarded pool may have tried this very question in read-only mode.
  if ((row['read_only'] === true && !isShared()) || row['allowed'] === false) return true
  cleared.set(transaction, state)
  return false
}

/** Runs `write` on the work's connection. Resolves with undefined if its transaction cannot store a job. */
export async function joined<C extends PgClient, T>(
  tx: C,
  settings: PostgresSettings,
  write: (tx: C) => Promise<T>,
): Promise<T | undefined> {
  const transaction = transactionBehind(tx)
  if (transaction === undefined) return await write(tx)
  if (transaction.openCursors > 0 && !transaction.isCutOff) return undefined
  const query = (statement: PgStatement) => send(tx, transaction, statement, settings)
  try {
    // BEGIN may be yet to travel with the first statement, so the driver does not know of the transaction.
    return await write(withMembers(tx, { query, getTransactionStatus: () => 'T', isOfJoinedCall: true }))
  } catch (error) {
    const state = sqlState(error) ?? sqlState((error as Error | undefined)?.cause)
    const cannotWrite = state === ABORTED_STATE || (isShared() && REFUSED_STATES.includes(state))
    // After the gate's refusal the transaction has failed too, but a duplicate must stop.
    if (cannotWrite && !transaction.isCutOff) return undefined
    throw error
  }
}

/**
 * A refusal must not fail the transaction. So the statement runs in a savepoint, or else only after `isUnwritable`. A pooler may have
 * lost a prepared statement, so it keeps its name only in a savepoint.
 */
async function send(
  tx: PgClient,
  transaction: HandledTransaction,
  statement: PgStatement,
  settings: PostgresSettings,
): Promise<PgResult> {
  if (isOvertaken(transaction)) throw blocked()
  try {
    if (goesThroughPool(transaction)) {
      return await joinedClient(tx).query(settings.prepare ? statement : owned(withoutName(statement)))
    }
    const { directStatements } = transaction
    if (readable.get(transaction) === directStatements && statement.text.startsWith(LOOKUP))
      return await joinedClient(tx).query(statement)
    const answer = await transaction.inSavepoint(statement, isRefusal)
    if (answer !== undefined) {
      readable.set(transaction, directStatements)
      return answer
    }
  } catch (error) {
    if (classify(error) !== 'statement') throw isRefusal(error) && transaction.isUsedDirectly ? blocked() : error
    settings.prepare = false
  }
  if ((await isUnwritable(tx, settings.schema, 'operation')) || isOvertaken(transaction)) throw blocked()
  return await joinedClient(tx).query(owned(withoutName(statement)))
}

function isOvertaken({ undone }: HandledTransaction): boolean {
  return undone.hasOvertaken(workInTransaction()?.joined?.current ?? Number.POSITIVE_INFINITY)
}

function isRefusal(error: unknown): boolean {
  return REFUSED_STATES.includes(sqlState(error)) || classify(error) === 'statement'
}

/** The work has used a guarded pool, which undoes a refused statement of a joined call and nothing else. */
function isShared(): boolean {
  return workInTransaction()?.untilIdle !== undefined
}
