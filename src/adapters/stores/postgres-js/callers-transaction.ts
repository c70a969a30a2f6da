/**
 * Caller's transaction: turns a transaction of postgres.js, or one of Drizzle on it, into a client for `once.in` and `startIn`.
 *
 * @module
 */

import { hasMethod, memberOf } from '../../../shared/unknown-values.ts'
import type { PgClient } from '../postgres/connection/driver-types.ts'
import { notOpen } from '../postgres/libraries/no-transaction-error.ts'
import { asText, resultOf } from '../postgres/libraries/raw-queries.ts'
import { transactionBehind } from '../postgres/transaction/user-handle.ts'
import { type Sql, UNKNOWN } from './driver-types.ts'
import { SCOPE, type Scope } from './nested-transactions.ts'

/** Version 3 sends the query of an ended transaction on its old connection, which may be in another caller's transaction. */
const states = new WeakMap<object, { readonly hasEnded: boolean }>()

/** Undefined if `given` has nothing to do with postgres.js. */
export function clientOf(given: unknown): Pick<PgClient, 'query'> | undefined {
  const isDrizzle = hasMethod(given, 'session', 'prepareQuery')
  const sql = (isDrizzle ? memberOf(given, 'session', 'client') : given) as Sql
  if (typeof sql !== 'function' || !hasMethod(sql, 'unsafe')) return undefined
  if (transactionBehind(sql) !== undefined) return sql as never
  const scope = memberOf(sql, SCOPE) as Scope | undefined
  const library = isDrizzle ? 'Drizzle' : 'postgres.js'
  return {
    async query(statement) {
      if (hasMethod(sql, 'reserve') || scope?.isOpen === false || states.get(sql)?.hasEnded) throw notOpen(library)
      if (scope !== undefined) return await scope.client.query(statement)
      // This `sql` may have other transforms than that of the store.
      const { text, values, hasRows } = asText(statement)
      const typed = values.map((value) => sql.typed(value, UNKNOWN))
      const query = Object.assign(sql.unsafe(text, typed), { isRaw: true, untransformed: true })
      const rows = await query.catch((error: unknown) => {
        throw String(memberOf(error, 'code')).includes('TRANSACTION') ? notOpen(library, error) : error
      })
      return resultOf(hasRows ? rows.map((row) => ({ json: String(memberOf(row, 0)) })) : (rows.count ?? 0))
    },
  }
}

/** The driver's own `begin`, and notes when its transaction has ended. */
export function watchedBegin(sql: Sql, args: readonly unknown[]): Promise<unknown> {
  const state = { hasEnded: false }
  const noting = (all: readonly unknown[]) => all.map((arg) => (typeof arg === 'function' ? noted(arg as never) : arg))
  const noted = (callback: (tx: object) => unknown) => (tx: { savepoint(...args: unknown[]): unknown }) => {
    const savepoint = tx.savepoint.bind(tx)
    tx.savepoint = (...inner) => savepoint(...noting(inner))
    states.set(tx, state)
    return callback(tx)
  }
  return sql.begin(...noting(args)).finally(() => {
    state.hasEnded = true
  })
}
