/**
 * Treats a unique violation of the application's own constraint as "already done" (R06).
 *
 * A key is recognised as long as it is kept. A business constraint, `unique (merchant_id, client_order_id)`, recognises
 * an intent for ever, also under another key. Its violation says that the work was done before, so it is an answer and
 * no error.
 *
 * @module
 */

import { InnerTransaction } from '../../../../domain/transaction/inner-transaction.ts'
import { refuseUnknownOptions } from '../../../../shared/options.ts'
import { namedIn, sqlState } from '../connection/classify.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'
import { causesOf } from '../transaction/library-causes.ts'

const UNIQUE_VIOLATION = '23505'

/** Returns the name of the unique constraint that a database error reports; undefined for any other error. */
export function uniqueViolation(error: unknown): { readonly constraint: string } | undefined {
  const violation = [...causesOf(error)].find((cause) => sqlState(cause) === UNIQUE_VIOLATION)
  const constraint = namedIn(violation, 'constraint')
  return constraint === undefined ? undefined : { constraint }
}

/** Options of `madeOrExisting`. */
export interface MadeOrExistingOptions<M, E> {
  /** Names of the unique constraints whose violation means "already done". */
  readonly constraint: string | readonly string[]
  /** Creates the resource. */
  make(): Promise<M>
  /** Finds the existing resource after a violation. If it returns undefined, the violation is thrown. */
  existing(): Promise<E | undefined>
}

export type MadeOrExisting<M, E> =
  { readonly kind: 'made'; readonly value: M } | { readonly kind: 'existing'; readonly value: E }

/**
 * Creates a resource, or finds the existing one if a unique constraint refuses it. A savepoint keeps the transaction
 * usable after the violation. Costs two more statements than `make` alone.
 *
 * @throws Other errors of `make`, and the violation if `existing` finds nothing.
 * @example
 * const order = await madeOrExisting(tx, {
 *   constraint: 'orders_merchant_id_client_order_id_key',
 *   make: async () => (await tx.query(INSERT, [merchantId, clientOrderId])).rows[0],
 *   existing: async () => (await tx.query(SELECT, [merchantId, clientOrderId])).rows[0],
 * })
 * res.status(order.kind === 'made' ? 201 : 200).json(order.value)
 */
export async function madeOrExisting<M, E>(
  tx: { query(statement: PgStatement): Promise<PgResult> },
  options: MadeOrExistingOptions<M, E>,
): Promise<MadeOrExisting<M, E>> {
  refuseUnknownOptions('madeOrExisting', options, ['constraint', 'make', 'existing'])
  const constraints = typeof options.constraint === 'string' ? [options.constraint] : options.constraint
  await tx.query({ text: 'savepoint effectively_once_make' })
  const inner = new InnerTransaction()
  try {
    const value = await inner.run(() => Promise.resolve(options.make()))
    await tx.query({ text: 'release savepoint effectively_once_make' })
    return { kind: 'made', value }
  } catch (error) {
    const violated = uniqueViolation(error)
    if (violated === undefined || !constraints.includes(violated.constraint)) throw error
    inner.rollBack()
    await tx.query({ text: 'rollback to savepoint effectively_once_make' })
    const value = await options.existing()
    if (value === undefined) throw error
    return { kind: 'existing', value }
  }
}
