/**
 * Absolute state: a row that is replaced by a newer version, and by nothing else.
 *
 * "The stock is 5, as of version 42" may come twice and out of order. Comparing and writing are one statement, so of any
 * number of writers the newest version stays, in any order of commits.
 *
 * @module
 */

import { quoted } from '../../shared/identifier.ts'
import { describe, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { classify } from '../stores/postgres/connection/classify.ts'
import { toOnceError } from '../stores/postgres/connection/errors.ts'
import { owned } from '../stores/postgres/connection/type-parsers.ts'
import type { LedgerConnection } from './public-types.ts'

/** A version of a row in your table. Names are lower-case identifiers; values are passed as parameters. */
export interface VersionedRow {
  /** `stock`, or with its schema `shop.stock`. */
  readonly table: string
  /** The columns of a unique constraint with their values. */
  readonly key: Readonly<Record<string, unknown>>
  /**
   * The column with the version (a `bigint`) and the version of this row, for example a sequence number of the sender.
   */
  readonly version: Readonly<Record<string, number | bigint>>
  /** The other columns with their values. */
  readonly set: Readonly<Record<string, unknown>>
}

/**
 * `stored`: the row was newer. `stale`: the table already has this `version` or a newer one, and nothing was changed.
 */
export type IfNewer = { readonly kind: 'stored' } | { readonly kind: 'stale'; readonly version: bigint }

const COLUMNS_MAX = 200
const BIGINT_MAX = 9_223_372_036_854_775_807n

/**
 * Writes a row if it is newer than the stored one: inserts it, or replaces a row with a lower version. A stored row
 * without a version (null) counts as older.
 *
 * In a transaction above READ COMMITTED, the server may refuse this with 40001, like any other update.
 *
 * @param tx - A pool, or the client of your transaction.
 * @throws {TypeError} A name is not a plain identifier, or the version is not a whole number of 64 bits.
 * @example
 * const { kind } = await ifNewer(tx, { table: 'stock', key: { sku }, version: { seq: 42n }, set: { quantity: 5 } })
 */
export async function ifNewer(tx: LedgerConnection, row: VersionedRow): Promise<IfNewer> {
  refuseUnknownOptions('ifNewer', row, ['table', 'key', 'version', 'set'])
  const table = tableName(row.table)
  const keys = columns('key', row.key, 1)
  const versions = columns('version', row.version, 1)
  const others = columns('set', row.set, 0)
  const [version] = versions
  if (version === undefined || versions.length > 1) throw new TypeError('ifNewer: version takes one column')
  const all = [...keys, ...versions, ...others]
  if (new Set(all.map(({ name }) => name)).size < all.length) throw new TypeError('ifNewer: a column is named twice')
  const wanted = exactVersion(version.value)

  const names = all.map(({ name }) => name).join(', ')
  const places = all.map((_, index) => `$${index + 1}`).join(', ')
  const conflict = keys.map(({ name }) => name).join(', ')
  const replaced = [...versions, ...others].map(({ name }) => `${name} = excluded.${name}`).join(', ')
  const values = all.map((column) => (column === version ? String(wanted) : column.value))
  // sql-built: every name was checked against a closed pattern and quoted; values are bound
  const write = `/* effectively-once:ledger.if_newer */ insert into ${table} as v (${names}) values (${places}) on conflict (${conflict}) do update set ${replaced} where (v.${version.name} < excluded.${version.name}) is not false returning 1`
  const same = keys.map(({ name }, index) => `v.${name} = $${index + 1}`).join(' and ')
  // sql-built: every name was checked against a closed pattern and quoted; values are bound
  const read = `/* effectively-once:ledger.version */ select v.${version.name}::text as version from ${table} as v where ${same}`
  try {
    const { rows } = await tx.query(owned({ text: write, values }))
    if (rows.length > 0) return { kind: 'stored' }
    // If the row was deleted between the two statements, this version is still stale.
    const found = await tx.query(owned({ text: read, values: keys.map(({ value }) => value) }))
    const version = found.rows[0]?.['version']
    return { kind: 'stale', version: typeof version === 'string' ? BigInt(version) : wanted }
  } catch (error) {
    // The table is the application's, so only a lost connection becomes one of our errors.
    throw classify(error) === 'connection' ? toOnceError(error, 'writing a newer row', { pool: tx }) : error
  }
}

interface Column {
  /** Quoted. */
  readonly name: string
  readonly value: unknown
}

function columns(where: string, values: unknown, min: number): readonly Column[] {
  if (typeof values !== 'object' || values === null || Array.isArray(values)) {
    throw new TypeError(`ifNewer: ${where} takes an object of columns, got ${describe(values)}`)
  }
  const found = Object.entries(values).map(([name, value]) => ({ name: quoted(name), value: value as unknown }))
  if (found.length < min || found.length > COLUMNS_MAX) {
    throw new TypeError(`ifNewer: ${where} takes ${min} to ${COLUMNS_MAX} columns, got ${found.length}`)
  }
  return found
}

function tableName(table: unknown): string {
  const parts = typeof table === 'string' ? table.split('.') : []
  if (parts.length < 1 || parts.length > 2) {
    throw new TypeError(`ifNewer: table takes a name, or schema.name, got ${shown(table)}`)
  }
  return parts.map(quoted).join('.')
}

function exactVersion(value: unknown): bigint {
  const exact = typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value
  if (typeof exact !== 'bigint' || exact > BIGINT_MAX || exact < -BIGINT_MAX) {
    throw new TypeError(
      `ifNewer: version takes a whole number of 64 bits, large ones as bigint, got ${describe(value)}`,
    )
  }
  return exact
}
