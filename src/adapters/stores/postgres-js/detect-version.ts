/**
 * Detects the version of a `sql` by its members, and refuses one that cannot work.
 *
 * @module
 */

import { hasMethod, memberOf } from '../../../shared/unknown-values.ts'
import type { Sql, Version } from './driver-types.ts'
import { version3 } from './version-3.ts'
import { version4 } from './version-4.ts'

const QUERY_METHODS = ['handler', 'handle', 'resolve', 'reject', 'cancel']
const QUERY_MEMBERS = ['strings', 'args', 'options', 'tagged', 'executed', 'active', 'cancelled']

/** @param call - The public function, for the error. */
export function versionOf(given: unknown, call: string): Version {
  const isRoot = ['unsafe', 'begin', 'reserve', 'end'].every((name) => hasMethod(given, name))
  if (typeof given !== 'function' || !isRoot) {
    throw new TypeError(
      `${call}() takes the sql that postgres() of postgres.js 3.4 or 4 returns. It does not take a transaction, a database ` +
        'of Drizzle, pg-promise or Neon over HTTP',
    )
  }
  const sql = given as Sql
  // A query is lazy, so this one is never sent.
  const query = memberOf(sql, 'options', 'transform', 'row') === undefined ? {} : sql.unsafe('')
  if (QUERY_METHODS.every((name) => hasMethod(query, name)) && QUERY_MEMBERS.every((name) => name in query)) {
    if ('canceller' in query && 'signature' in query) return checked3(sql, call)
    const isFour = hasMethod(query, 'build') && hasMethod(query, 'watch') && 'built' in query && 'connection' in query
    if (isFour && hasMethod(sql, 'batch')) return version4
  }
  throw new TypeError(
    `${call}() does not recognise the internals of this driver, so it cannot protect its writes. Use postgres.js 3.4 or 4.3`,
  )
}

function checked3(sql: Sql, call: string): Version {
  const { options } = sql
  const refused = (option: string, reason: string) =>
    new TypeError(`${call}() cannot work with ${option} on postgres.js 3, ${reason}. Remove it, or use postgres.js 4`)
  if (options.transform.row.from !== undefined) throw refused('transform.row', 'which applies it to our rows too')
  if (!(options.max_pipeline >= 1)) throw refused('max_pipeline: 0', 'which then cannot keep a connection')
  return version3
}
