/**
 * Outgoing: runs first in the handler's process. It redirects connections to the gateway, so that the calls of any
 * client can be traced and cut off, and refuses connections to other machines.
 *
 * It patches `Socket.connect`, which every Node.js client uses. The machines in `hosts` are allowed.
 *
 * @module
 */

import { Socket } from 'node:net'
import { resolve } from 'node:path'
import { TLSSocket } from 'node:tls'
import { redirectTls, type TlsOptions, tlsOptionsOf } from './outgoing-tls.ts'

/** Part of the arguments of the process (./protocol.ts). */
export interface OutgoingOptions {
  /** Ports of the gateway. */
  readonly wirePort: number
  readonly outgoingPort: number
  /** Hosts outside of this machine that the drill's user allows by name. */
  readonly hosts: readonly string[]
}

interface ConnectOptions {
  readonly port?: number | string
  readonly host?: string
  readonly path?: string | null
}

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1|\[::1\]|)$/i
const POSTGRES_SOCKET = /\.s\.PGSQL\.\d+$/

/** @param report - Sends the source port and the original destination of a connection to the drill. */
export function redirectOutgoing(
  { wirePort, outgoingPort, hosts }: OutgoingOptions,
  report: (message: {
    readonly kind: 'outgoing'
    readonly localPort: number
    readonly host: string
    readonly port: number
    readonly path?: string | undefined
    readonly tls?: TlsOptions | undefined
  }) => void,
): void {
  redirectTls()
  const original = Reflect.get(Socket.prototype, 'connect') as (...args: unknown[]) => Socket
  Reflect.set(Socket.prototype, 'connect', function connectThroughDrill(this: Socket, ...args: unknown[]) {
    // net.connect() passes its arguments as one array that is already normalized.
    const [normalized] = args
    const isNormalized = Array.isArray(normalized)
    const [options, callback] = isNormalized ? (normalized as [ConnectOptions, unknown]) : normalizedArguments(args)
    // Agents of node:http pass null. With an empty path, too, Node.js connects to the host.
    const path = options.path || undefined
    const host = options.host ?? 'localhost'
    const port = path === undefined ? Number(options.port) : 0
    const isAllowed = path === undefined ? LOOPBACK.test(host) || hosts.includes(host) : !POSTGRES_SOCKET.test(path)
    if (!isAllowed) return refused(this, path ?? host)
    // A TLSSocket for a path already has the handle of a pipe, which cannot connect to a port.
    if (path !== undefined && this instanceof TLSSocket) return original.apply(this, args)
    if (LOOPBACK.test(host) && port === wirePort) return original.apply(this, args)
    this.prependOnceListener('connect', () => {
      if (this.localPort !== undefined)
        report({
          kind: 'outgoing',
          localPort: this.localPort,
          host,
          port,
          path: absolute(path),
          tls: tlsOptionsOf(this),
        })
    })
    const redirected = { ...options, path: undefined, host: '127.0.0.1', port: outgoingPort }
    if (!isNormalized) return original.call(this, redirected, callback)
    return original.call(this, Object.assign([redirected, callback], symbolsOf(normalized)))
  })
}

/** The handler may have changed its working directory. Abstract sockets of Linux start with a zero byte. */
const absolute = (path: string | undefined): string | undefined =>
  path === undefined || path.startsWith('\0') ? path : resolve(path)

function normalizedArguments(args: readonly unknown[]): [ConnectOptions, unknown] {
  const callback = args.findLast((arg) => typeof arg === 'function')
  const [first, second] = args
  if (typeof first === 'object' && first !== null) return [first, callback]
  if (typeof first === 'string' && !/^\d+$/.test(first)) return [{ path: first }, callback]
  return [{ port: Number(first), ...(typeof second === 'string' ? { host: second } : {}) }, callback]
}

/** The symbol by which Socket.connect recognises normalized arguments. */
function symbolsOf(normalized: unknown[]): Record<symbol, unknown> {
  return Object.fromEntries(
    Object.getOwnPropertySymbols(normalized).map((symbol) => [symbol, Reflect.get(normalized, symbol)]),
  )
}

function refused(socket: Socket, where: string): Socket {
  const error = new Error(
    `the drill refuses a connection to ${where}, because it is not on this machine. To allow it, use --allow-host (allowHosts)`,
  )
  // Clients and handlers replace the message with their own, but the output of the process appears in the report.
  process.stderr.write(`${error.message}\n`)
  process.nextTick(() => socket.destroy(Object.assign(error, { code: 'DRILL_REFUSED' })))
  return socket
}
