/**
 * What the driver does not let us do with its sockets: destroy one, and send without delay.
 *
 * @module
 */

import { socketOf } from '../../../patches/find-socket.ts'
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
