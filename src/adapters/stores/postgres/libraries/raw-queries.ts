/**
 * Our statements as raw queries of Prisma or Kysely, with bound values.
 *
 * Neither takes type parsers for one query, and Prisma converts values by rules of its own. So every value goes in as text, and
 * every row comes back as one JSON text.
 *
 * @module
 */

import { hasMethod, isError, memberOf } from '../../../../shared/unknown-values.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/driver-types.ts'
import { bytesText } from '../connection/wire/array.ts'
import { serverErrorIn } from '../transaction/library-causes.ts'
import { type HasExecutor, hasSeenEnd, watchEnd } from './kysely-late-queries.ts'
import { notOpen } from './no-transaction-error.ts'

type Rows = readonly { readonly json: string }[]

export interface PrismaTransaction {
  $queryRawUnsafe(text: string, ...values: unknown[]): Promise<Rows>
  $executeRawUnsafe(text: string, ...values: unknown[]): Promise<number>
}

export interface Prisma8Transaction {
  /** Prisma's client has the other members too, but not this one. */
  readonly invalidated?: boolean
  readonly raw: {
    sql(texts: readonly string[]): { returnsRow(columns: object): PlanBuilder; affectedCount(): PlanBuilder }
  }
  query(plan: object): PromiseLike<Rows>
  execute(plan: object): Promise<{ readonly affectedRows: number }>
}

interface PlanBuilder {
  build(): object
}

export interface KyselyTransaction extends HasExecutor {
  readonly isTransaction: boolean
  readonly isCommitted?: boolean
  readonly isRolledBack?: boolean
  withoutPlugins(): { executeQuery(query: object): Promise<{ readonly rows: Rows; readonly numAffectedRows?: bigint }> }
}

/** Prisma's code for a transaction that is closed or has expired. */
const PRISMA_CLOSED = 'P2028'

/** @param schema - Prisma's errors lack the schema, and our statements can violate constraints of this one only. */
export function throughPrisma(tx: PrismaTransaction, schema: string): Pick<PgClient, 'query'> {
  return {
    async query(statement) {
      if (hasMethod(tx, '$connect')) throw notOpen('Prisma')
      const { text, values, hasRows } = asText(statement)
      try {
        return resultOf(await (hasRows ? tx.$queryRawUnsafe(text, ...values) : tx.$executeRawUnsafe(text, ...values)))
      } catch (error) {
        if (memberOf(error, 'code') === PRISMA_CLOSED) throw notOpen('Prisma', error)
        const found = serverErrorIn(error)
        throw isError(found) ? Object.assign(found, { schema }) : error
      }
    },
  }
}

export function throughPrisma8(tx: Prisma8Transaction): Pick<PgClient, 'query'> {
  return {
    async query(statement) {
      if (tx.invalidated !== false) throw notOpen('Prisma 8')
      const { text, values, hasRows } = asText(statement)
      const raw = tx.raw.sql([text])
      // Prisma's template can bind neither null nor one value twice. A plan that has its own `sql` is sent as it is.
      const planOf = (builder: PlanBuilder) => ({ ...builder.build(), sql: text, params: values })
      try {
        if (hasRows) return resultOf(await tx.query(planOf(raw.returnsRow({ json: 'pg/text@1' }))))
        return resultOf((await tx.execute(planOf(raw.affectedCount()))).affectedRows)
      } catch (error) {
        if (String(memberOf(error, 'code')).startsWith('RUNTIME.TRANSACTION_')) throw notOpen('Prisma 8', error)
        throw serverErrorIn(error) ?? error
      }
    },
  }
}

/** @param library - MikroORM 7 is built on Kysely. */
export function throughKysely(
  tx: KyselyTransaction,
  library: 'Kysely' | 'MikroORM' = 'Kysely',
): Pick<PgClient, 'query'> {
  if (tx.isTransaction && tx.isCommitted === undefined) watchEnd(tx)
  return {
    async query(statement) {
      // The copy that `withoutPlugins` makes of a transaction from `startTransaction` does not know that it has ended.
      if (!tx.isTransaction || tx.isCommitted === true || tx.isRolledBack === true || hasSeenEnd(tx))
        throw notOpen(library)
      const { text, values, hasRows } = asText(statement)
      const query = { kind: 'RawNode', sqlFragments: [text], parameters: [] }
      const compiled = { sql: text, parameters: values, query, queryId: { queryId: 'effectively-once' } }
      try {
        const { rows, numAffectedRows = 0n } = await tx.withoutPlugins().executeQuery(compiled)
        return resultOf(hasRows ? rows : Number(numAffectedRows))
      } catch (error) {
        // These errors of Kysely have no code.
        const hasEnded = isError(error) && !('code' in error) && /\btransaction\b/i.test(error.message)
        throw hasEnded ? notOpen(library, error) : error
      }
    },
  }
}

export function asText(statement: PgStatement): { text: string; values: (string | null)[]; hasRows: boolean } {
  // A statement whose rows we read has parsers (../connection/type-parsers.ts).
  const hasRows = 'types' in statement
  // sql-built: a statement of ours; its values stay parameters.
  const inJson = `with answers as materialized (${statement.text}) select pg_catalog.row_to_json(answers)::text as json from answers`
  return { text: hasRows ? inJson : statement.text, values: (statement.values ?? []).map(parameterText), hasRows }
}

function parameterText(value: unknown): string | null {
  if (value === null || value === undefined) return null
  if (value instanceof Uint8Array) return bytesText(value)
  if (!Array.isArray(value)) return (value as string | number | bigint | boolean).toString()
  const elements = value
    .map(parameterText)
    .map((text) => (text === null ? 'null' : `"${text.replace(/["\\]/g, '\\$&')}"`))
  return `{${elements.join()}}`
}

export function resultOf(answer: Rows | number): PgResult {
  if (typeof answer === 'number') return { command: '', rowCount: answer, rows: [] }
  const rows = answer.map(({ json }) => JSON.parse(json) as Record<string, unknown>)
  return { command: 'SELECT', rowCount: rows.length, rows }
}
