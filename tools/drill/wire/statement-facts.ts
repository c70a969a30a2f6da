/**
 * Statement facts: the columns that an SQL statement looks up and inserts. This is not a parser of SQL: if a clause has
 * an unusual form, its fact is left out.
 *
 * @module
 */

import { digest, type Facts } from './facts.ts'
import { ownName } from './statement.ts'

/** Longer statements are bulk loads or scripts. */
const CHARS_MAX = 20_000
const COMMENT_OR_LITERAL = /\/\*[\s\S]*?\*\/|--[^\n]*|'(?:[^']|'')*'/g
/** A parameter, a literal that was replaced by `#N`, or a number. */
const VALUE = String.raw`[$#]?\d+`
const EQUALITY = new RegExp(String.raw`(?<![\w$#:])([a-z_]\w*) ?(?:= ?|\bin ?\( ?)(${VALUE})`, 'gi')
const CLOCK = /\b(now|clock_timestamp|current_timestamp|statement_timestamp|localtimestamp)\b/i
const TIME_COLUMN = /(until|expir\w*|deadline|_at|[a-z]At) ?<=? ?[$#]/
/** An update under this condition extends something that is still valid, such as a session, and claims nothing. */
const STILL_VALID = /\w ?>=? ?(?:now\(\)|clock_timestamp\(\)|current_timestamp\b)/gi

/** @param parameters - Digests of the bound values. */
export function statementFacts(text: string, parameters: readonly string[] = []): Facts {
  if (ownName(text)?.startsWith('effectively-once:') === true) return { own: true, shape: digest(ownName(text) ?? '') }
  if (text.length > CHARS_MAX) return {}
  const literals: string[] = []
  const sql = text
    .replaceAll(COMMENT_OR_LITERAL, (found) => (found.startsWith("'") ? `#${literals.push(found.slice(1, -1))}` : ' '))
    .replaceAll('"', '')
    .replaceAll(/\s+/g, ' ')
  const digestOf = (value: string): string => {
    const index = Number(value.slice(1)) - 1
    if (value.startsWith('$')) return parameters[index] ?? ''
    return digest(value.startsWith('#') ? (literals[index] ?? '') : value)
  }
  const digests = (pairs: readonly Pair[]): Readonly<Record<string, string>> | undefined =>
    pairs.length === 0 ? undefined : Object.fromEntries(pairs.map(([column, value]) => [column, digestOf(value)]))
  const conditions = sql.split(/\bwhere\b/i).slice(1)
  const conflict = /\bon conflict\b ?(?:\(([\w, ]+)\))?/i.exec(sql)
  return {
    shape: digest(sql.replaceAll(/-?\b\d[\d.]*/g, '')),
    where: digests(/\bjoin\b/i.test(sql) ? [] : lookedUp(conditions)),
    values: digests(inserted(sql)),
    conflict: conflict === null ? undefined : listOf(conflict[1] ?? ''),
    counts: /^ ?select (count|exists) ?\(/i.test(sql),
    timed: conditions.some((one) => comparesTime(/^ ?update\b/i.test(sql) ? one.replaceAll(STILL_VALID, '') : one)),
  }
}

type Pair = readonly [column: string, value: string]

function lookedUp([condition, ...others]: readonly string[]): readonly Pair[] {
  if (condition === undefined || others.length > 0 || /\b(or|select)\b/i.test(condition)) return []
  const pairs = [...condition.matchAll(EQUALITY)].map(([, column = '', value = '']): Pair => [column, value])
  // Beside a parameter, a literal such as `state = 'paid'` filters rows and does not identify one.
  const bound = pairs.filter(([, value]) => value.startsWith('$'))
  return bound.length > 0 ? bound : pairs
}

function inserted(sql: string): readonly Pair[] {
  const flat = sql.replaceAll(/\b(?!values\b)\w+\([^(),]*\)(?! ?values\b)/gi, 'call')
  const [, columns = '', values = ''] = /\binsert into [\w$. ]+\(([\w, ]+)\) ?values ?\(([^()]+)\)/i.exec(flat) ?? []
  const [names, given] = [listOf(columns), listOf(values)]
  if (names.length !== given.length) return []
  return names.flatMap((column, index): Pair[] => {
    const value = new RegExp(`^(${VALUE})(?:::.*)?$`).exec(given[index] ?? '')?.[1]
    return value === undefined ? [] : [[column, value]]
  })
}

function comparesTime(condition: string): boolean {
  return TIME_COLUMN.test(condition) || (CLOCK.test(condition) && /[^<-][<>][^>]/.test(condition))
}

const listOf = (text: string): readonly string[] => text.split(',').flatMap((item) => item.trim() || [])

/** Digests of the values in the body of a Bind message. A malformed message is left for the server to refuse. */
export function boundValues(body: Buffer): readonly string[] {
  const values: string[] = []
  let at = body.indexOf(0, body.indexOf(0) + 1) + 1
  if (at + 2 > body.length) return values
  at += 2 + 2 * body.readUInt16BE(at)
  if (at + 2 > body.length) return values
  const count = body.readUInt16BE(at)
  for (at += 2; values.length < count && at + 4 <= body.length;) {
    const length = Math.max(0, body.readInt32BE(at))
    values.push(digest(body.subarray(at + 4, at + 4 + length)))
    at += 4 + length
  }
  return values
}
