/**
 * Side link: statements on the connection that the driver keeps outside its pool for `sql.listen`.
 *
 * @module
 */

import { handled } from '../../../shared/unawaited.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import { driverError, type End, type Link, type Query, type Rows, type Sql } from './driver-types.ts'
import { destroy } from './hidden-socket.ts'
import type { Connection } from './version-3-reserve.ts'

const UNSENT = 'effectively_once_unsent'

export class SideLink implements Link {
  readonly sql: Sql
  readonly status = undefined
  readonly #handler: Query['handler'] | undefined
  #latest: Query | undefined
  #ofVersion3: Connection | undefined
  #isCut = false

  constructor(sql: Sql) {
    this.sql = sql
    this.#handler = listenHandlerOf(sql)
  }

  get pid(): unknown {
    return memberOf(this.#latest, 'state', 'pid')
  }

  send(query: Query, end: End<Rows>): void {
    if (this.#handler === undefined || this.#isCut)
      return end(driverError('CONNECTION_DESTROYED', 'The connection was given up'))
    this.#latest = Object.assign(query, { handler: this.#handler })
    query.options['onexecute'] = (connection: Connection) => (this.#ofVersion3 = connection)
    query.then((rows) => end(null, rows), end)
  }

  sendAll(_queries: readonly Query[], end: End<readonly Rows[]>): void {
    end(new Error('a side link sends single statements'))
  }

  release(): void {}

  /** The driver connects again if it has channels. */
  cut(): void {
    this.#isCut = true
    if (this.#ofVersion3 !== undefined) destroy(this.#ofVersion3)
    else (memberOf(this.#latest, 'connection') as { destroy?(): void } | undefined)?.destroy?.()
  }
}

/** Only the query that `listen` makes leads to that connection. It is caught as it gets its handler, and never sent. */
function listenHandlerOf(sql: Sql): Query['handler'] | undefined {
  const prototype = Object.getPrototypeOf(sql.unsafe('')) as object
  let found: Query['handler'] | undefined
  Object.defineProperty(prototype, 'handler', {
    configurable: true,
    set(this: Query, handler: Query['handler']) {
      found = handler
      const refuse = Object.assign((query: Query) => query.reject(new Error('not sent')), handler)
      Object.defineProperty(this, 'handler', { value: refuse, writable: true })
    },
  })
  try {
    void handled(sql.listen(UNSENT, () => {}))
  } finally {
    Reflect.deleteProperty(prototype, 'handler')
  }
  // Version 3 keeps a channel that has failed.
  Reflect.deleteProperty(Object(memberOf(sql, 'listen', 'channels')) as object, UNSENT)
  return found
}
