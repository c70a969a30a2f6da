/**
 * Lets a caller take a connection of version 3 without sending anything.
 *
 * The driver's pool reveals a connection only to a query that it has sent. A pooler may give the session away at the answer to
 * that query, so the caller would have to wait a round trip. A connection that we have seen once therefore intercepts it.
 *
 * @module
 */

import type { Wait } from '../postgres/connection/silent-connections.ts'
import { driverError, type Query, type Sql } from './driver-types.ts'

export interface Connection {
  readonly id: number
  /** Falsy if the next query must wait until `reserved` is called. */
  execute: (query: Query) => unknown
  terminate(): void
  end: () => unknown
  /** Called when all queries are answered. Without it, the connection then returns to the pool. */
  reserved: ((() => void) & { readonly release: true }) | null
  onclose: ((error: Error) => void) | null
  readonly queue: { readonly length: number }
  /** Set by ./hidden-socket.ts for the present session. */
  session?: Wait | undefined
  /** Set by `watch`: all its queries are answered. */
  isIdle?: boolean
  /** Set by `watch`: the pool's queue of closed connections, once this one has been in it. */
  closedQueue?: object
}

/** The option `onoffer` of a query. A watched connection calls it, and does not send the query. */
type Offer = (connection: Connection, isIdle: boolean) => void

/** The connections that we have held, by their ids. */
const watchedOnes = new WeakMap<Sql, Map<number, Connection>>()

/** @param connection - Has an unanswered query. */
export function watch(sql: Sql, connection: Connection): void {
  const watched = watchedOf(sql)
  if (watched.has(connection.id)) return
  watched.set(connection.id, connection)
  const { execute, end } = connection
  let { reserved } = connection
  connection.isIdle = false
  // The driver reads it when all queries are answered, and has no other sign of that.
  Object.defineProperty(connection, 'reserved', {
    get() {
      connection.isIdle = true
      return reserved
    },
    set(value: Connection['reserved']) {
      reserved = value
    },
  })
  connection.execute = (query) => {
    const offer = query.options['onoffer'] as Offer | undefined
    if (offer !== undefined) return offer(connection, connection.isIdle === true)
    if (!query.cancelled) connection.isIdle = false
    return execute(query)
  }
  // `sql.end()` would wait for the answer to a query that was in flight when its connection closed.
  connection.end = () => {
    const isClosed = connection.queue === connection.closedQueue
    const ending = end()
    if (isClosed) connection.terminate()
    return ending
  }
}

export function sessions(sql: Sql): (Wait | undefined)[] {
  const open = [...(watchedOnes.get(sql)?.values() ?? [])].filter(({ session }) => session !== undefined)
  return open.map(({ isIdle, session }) => (isIdle === true || Number.isNaN(session?.pid) ? undefined : session))
}

/** Releases before 3.4.2 report a lost connection only to the option `onclose`. Later ones call and remove its own `onclose` first. */
function watchedOf(sql: Sql): Map<number, Connection> {
  const known = watchedOnes.get(sql)
  if (known !== undefined) return known
  const watched = new Map<number, Connection>()
  const { options } = sql
  const ofUser = options.onclose
  options.onclose = (id) => {
    const connection = watched.get(id)
    connection?.onclose?.(driverError('CONNECTION_CLOSED', 'The connection was closed'))
    if (connection !== undefined)
      Object.assign(connection, { onclose: null, session: undefined, closedQueue: connection.queue })
    if (ofUser) ofUser.call(options, id)
  }
  watchedOnes.set(sql, watched)
  return watched
}
