/**
 * Preloaded into the programs of documents: a server that names no host listens on 127.0.0.1 only.
 *
 * `listen(port, host)` would look the host up and listen later than the programs expect; this alias of Node.js does not.
 */
import { Server } from 'node:net'

const { _listen2: listen } = Server.prototype
Server.prototype._listen2 = function listenLocally(address, port, addressType, ...rest) {
  const everywhere = !address && typeof port === 'number' && port >= 0
  return everywhere
    ? listen.call(this, '127.0.0.1', port, 4, ...rest)
    : listen.call(this, address, port, addressType, ...rest)
}
