/**
 * The driver hides its sockets, so a method of their class is replaced during one synchronous call of the driver.
 *
 * @module
 */

import { Socket } from 'node:net'
import { memberOf } from '../../../shared/unknown-values.ts'
import type { Query } from './driver-types.ts'
import type { Connection } from './version-3-reserve.ts'

/** `terminate` only ends the socket. If the server is silent, the pool would lack the connection until TCP gives up. */
export function destroy(connection: Connection): void {
  socketOf('end', () => connection.terminate())?.destroy()
}

/**
 * Turns Nagle's algorithm off, as version 4 and node-postgres do. The driver writes a long statement at once, and the COMMIT
 * after it would wait a round trip for the acknowledgement. Also notes the socket of the session.
 *
 * @param query - Long enough to be written at once.
 */
export function executeWithoutDelay(connection: Connection, query: Query): unknown {
  if (connection.session !== undefined) return connection.execute(query)
  let mayGoOn: unknown
  const socket = socketOf('_write', () => (mayGoOn = connection.execute(query)))
  socket?.setNoDelay()
  connection.session = { socket, pid: Number(memberOf(query, 'state', 'pid')) }
  return mayGoOn
}

/** The last socket whose method `act` has called. */
export function socketOf(name: 'end' | '_write' | 'ref', act: () => unknown): Socket | undefined {
  const method: (...args: never[]) => unknown = Reflect.get(Socket.prototype, name)
  const used: Socket[] = []
  Reflect.set(Socket.prototype, name, function (this: Socket, ...args: never[]) {
    used.push(this)
    return method.apply(this, args)
  })
  try {
    act()
  } finally {
    Reflect.set(Socket.prototype, name, method)
  }
  return used.at(-1)
}
