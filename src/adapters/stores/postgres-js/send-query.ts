/**
 * Send query: sends a query of the application as statements on a client of the guarded pool, or on `tx`.
 *
 * @module
 */

import { workInTransaction } from '../../../domain/transaction/current-work.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import type { PgResult, PgStatement } from '../postgres/connection/driver-types.ts'
import { type Built, type Query, type Rows, rowsOf, type Sql, type Version } from './driver-types.ts'

/** The guarded pool judges the text and the values. ./client.ts sends the query itself. */
export interface Native extends PgStatement {
  readonly built: Built
  /** The text has none of the query's values. */
  readonly isFetch: boolean
}

export interface Queries {
  query(statement: PgStatement): Promise<PgResult>
}

interface Driver {
  readonly sql: Sql
  readonly version: Version
}

/** DECLARE takes no statement that writes. */
const READS = /^[\s(]*(?:select|values|table|with\b(?![\s\S]*\b(?:insert|update|delete|merge)\b))/i

let cursors = 0

/** Resolves with the answer that the query's caller expects. */
export async function run(driver: Driver, on: Queries, query: Query): Promise<Rows> {
  if (query.parts !== undefined) return await batch(driver, on, query, query.parts)
  const built = driver.version.build(query, driver.sql)
  return await (query.cursorFn === undefined ? send(on, built, built.text) : cursor(driver.sql, on, built))
}

async function send(on: Queries, built: Built, text: string, isFetch = false): Promise<Rows> {
  const statement: Native = { text, values: isFetch ? [] : built.values.map(untyped), built, isFetch }
  const { command, rows } = await on.query(statement)
  // The guarded pool answers some statements itself.
  return command !== '' && !('command' in rows) ? rowsOf([], command) : rows
}

function untyped(value: unknown): unknown {
  return typeof value === 'object' && value !== null && 'then' in value ? memberOf(value, 'value') : value
}

/** The driver's own cursor would occupy the one connection, which the loop over its rows often needs too. */
async function cursor(sql: Sql, on: Queries, built: Built): Promise<Rows> {
  const { query, text } = built
  const size = Math.max(1, Math.floor(query.cursorRows ?? 1))
  const deliver = async (next: () => Promise<unknown[]> | unknown[]) => {
    for (let rows = await next(); rows.length > 0; rows = await next()) {
      if ((await query.cursorFn?.(rows)) === sql.CLOSE) break
    }
    return rowsOf([], 'SELECT')
  }
  // After its work the query runs outside a transaction, where a declared cursor would not last.
  if (!READS.test(text) || workInTransaction()?.open !== true) {
    const all = await send(on, built, text)
    return await deliver(() => all.splice(0, size))
  }
  cursors += 1
  const name = `effectively_once_${cursors}`
  await send(on, built, `declare ${name} no scroll cursor for ${text}`)
  try {
    return await deliver(() => send(on, built, `fetch ${size} from ${name}`, true))
  } finally {
    // Fails only if the transaction has failed, which closes the cursor too.
    await on.query({ text: `close ${name}` }).catch(() => {})
  }
}

/** One part after the other, so that the guarded pool sees each. The caller gives them a transaction. */
async function batch(driver: Driver, on: Queries, whole: Query, parts: readonly Query[]): Promise<Rows> {
  const answers: Rows[] = []
  try {
    for (const part of parts) {
      part.cancelled = whole.cancelled
      whole.cancel = () => {
        whole.cancelled = true
        return part.cancel()
      }
      part.cancel = async () => void (part.cancelled = true)
      answers.push(await run(driver, on, part))
    }
  } catch (error) {
    for (const part of parts) {
      part.catch(() => {})
      part.reject(error)
    }
    throw Object.assign(error as Error, { index: answers.length })
  }
  for (const [at, part] of parts.entries()) part.resolve(answers[at])
  return answers
}

/** Gives the result of `run` to the query's caller. */
export function settle(query: Query, answer: Promise<unknown>, failed?: (error: Error) => void): void {
  // The iterator of a cursor takes a query that is not active for ended.
  query.active = true
  answer.then(
    (rows) => query.resolve(rows),
    (error: Error) => {
      failed?.(error)
      query.reject(error)
    },
  )
}
