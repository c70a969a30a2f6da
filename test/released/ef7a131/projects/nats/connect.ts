/** The connection that both halves of the adapter use. */
import { connect } from '@nats-io/transport-node'
import type { Session } from 'effectively-once/brokers'

// #region open
export async function open(servers: string, session: Session) {
  const nats = await connect({ servers, reconnect: false })
  void nats.closed().then(() => session.lose('the connection was closed'))
  session.signal.addEventListener('abort', () => void nats.close())
  return nats
}
// #endregion
