/**
 * Values and answers of statements in the form of node-postgres. They pass by the application's types and transforms,
 * and those that Drizzle sets.
 *
 * @module
 */

import type { PgResult } from '../postgres/connection/driver-types.ts'
import { ownParser } from '../postgres/connection/type-parsers.ts'
import { bytesText } from '../postgres/connection/wire/array.ts'
import type { Rows, Sql } from './driver-types.ts'

export function valueText(value: unknown): string | null {
  if (value === null || value === undefined) return null
  if (typeof value !== 'object') return (value as string | number | bigint | boolean).toString()
  if (value instanceof Uint8Array) return bytesText(value)
  if (value instanceof Date) return value.toISOString()
  if (Array.isArray(value)) return `{${value.map(elementText).join()}}`
  return 'toPostgres' in value ? valueText((value as { toPostgres(): unknown }).toPostgres()) : JSON.stringify(value)
}

function elementText(value: unknown): string {
  const text = valueText(value)
  if (text === null) return 'null'
  return Array.isArray(value) ? text : `"${text.replace(/["\\]/g, '\\$&')}"`
}

/** The real names of columns, by the names that the driver gives them. */
export type RealNames = ReadonlyMap<string, string>

/**
 * Version 3 applies `transform.column` to our answers too, so its results are remembered. Our names are in lower case, and
 * cannot be confused with an application's column that has the transformed name already.
 */
export function watchNames({ options: { transform } }: Sql): RealNames {
  const names = new Map<string, string>()
  const rename = transform.column.from
  if (rename === undefined) return names
  transform.column.from = (name) => {
    const renamed = rename(name)
    if (renamed !== name && name === name.toLowerCase()) names.set(renamed, name)
    return renamed
  }
  return names
}

/** @param answer - Raw rows, or a list of such answers for a text with several statements. */
export function ownResult(answer: Rows, names: RealNames | undefined): PgResult {
  if (answer.command === undefined) return answer.map((one) => ownResult(one as Rows, names)) as never
  const rows = (answer as (Buffer | null)[][]).map((cells) => {
    const row: PgResult['rows'][number] = {}
    answer.columns?.forEach(({ name, type }, at) => {
      const text = cells[at]?.toString()
      row[names?.get(name) ?? name] = text === undefined ? null : ownParser(type)(text)
    })
    return row
  })
  return { command: answer.command ?? '', rowCount: answer.count ?? null, rows }
}
