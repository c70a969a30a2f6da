/**
 * Unguarded use: notices that a work uses the `sql` that was given to `guardedSql`, whose queries commit by themselves.
 *
 * That `sql` is a function, so only its queries can report their use. Their class is shared by all objects of the driver.
 *
 * @module
 */

import { processWide } from '../../../shared/process-wide.ts'
import type { Query, Sql } from './driver-types.ts'

/** By the handler of a `sql`. The driver's classes of queries are in it too, once they are wrapped. */
const watched = /* @__PURE__ */ processWide('watched postgres.js', () => new WeakMap<object, () => void>())

export function watchUnguardedUse(sql: Sql, used: () => void): void {
  const sample = sql.unsafe('')
  watched.set(sample.handler, used)
  // These do not use that handler.
  for (const name of ['begin', 'reserve', 'file'] as const) {
    const method = Reflect.get(sql, name) as () => unknown
    Reflect.set(sql, name, (...args: unknown[]): unknown => {
      used()
      return Reflect.apply(method, sql, args)
    })
  }
  const queries = Object.getPrototypeOf(sample) as Query
  if (watched.has(queries)) return
  watched.set(queries, () => {})
  const handle: () => unknown = Reflect.get(queries, 'handle')
  queries.handle = function (this: Query) {
    if (!this.executed) watched.get(this.handler)?.()
    return handle.call(this)
  }
}
