/**
 * Dead connection: cuts an open connection that no longer answers, after which the client makes a new one.
 *
 * The client notices that only after two minutes. Until then a new link would use the same connection, and an idle consumer
 * would look healthy. The ping is an empty AMQP session, which needs no right and touches no entity.
 *
 * @module
 */

import { type BusClient, type BusConnection, connectionOf } from './client.ts'

const LOOK_EVERY_MS = 5_000
/** Looks in a row without a new byte. Time is not measured, because a frozen process has not been listening. */
const QUIET_LOOKS = { ping: 1, cut: 4 }

const watched = new WeakSet<BusConnection>()

/** Watches the client's connection for as long as it is open. */
export function watchForDeadConnection(client: BusClient): void {
  const connection = connectionOf(client)
  const socket = connection?._connection?.socket
  // A WebSocket counts no bytes.
  if (connection?.isOpen() !== true || socket?.bytesRead === undefined || watched.has(connection)) return
  // Without a ping, an idle connection would be cut.
  if (connection._connection?.create_session === undefined) return
  watched.add(connection)
  let { bytesRead } = socket
  let quietLooks = 0
  const timer = setInterval(() => {
    if (!connection.isOpen() || socket.destroyed === true) return clearInterval(timer)
    // On a slow network the ping would wait behind a large message.
    const isSending = (socket.writableLength ?? 0) > 0
    quietLooks = socket.bytesRead === bytesRead && !isSending ? quietLooks + 1 : 0
    bytesRead = socket.bytesRead ?? 0
    if (quietLooks === QUIET_LOOKS.ping) ping(connection)
    if (quietLooks === QUIET_LOOKS.cut) socket.destroy?.(new Error('the connection to Service Bus has fallen silent'))
  }, LOOK_EVERY_MS).unref()
}

function ping(connection: BusConnection): void {
  const session = connection._connection?.create_session?.()
  if (session === undefined) return
  session.on('session_open', () => session.close())
  // Without a listener these would go on to the client. A refusal is an answer too.
  for (const event of ['session_error', 'session_close']) session.on(event, () => {})
  session.open()
}
