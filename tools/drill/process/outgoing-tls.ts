/**
 * Outgoing TLS: runs in the handler's process. A TLS connection goes to the gateway unencrypted, and the gateway does
 * the TLS with the same certificates and checks. So https calls can be traced and cut off like http calls.
 *
 * Some connections keep their own TLS, so that the gateway cannot read them: HTTP/2, those with custom checks or contexts, and TLS inside
 * another connection (proxies).
 *
 * @module
 */

import { syncBuiltinESMExports } from 'node:module'
import { isIP, Socket } from 'node:net'
import tls from 'node:tls'

/** The options with which the gateway does TLS for the handler. Binary values are base64. */
export type TlsOptions = Readonly<Record<string, unknown>>

const HANDED_OVER = [
  'ca',
  'cert',
  'key',
  'pfx',
  'passphrase',
  'servername',
  'rejectUnauthorized',
  'minVersion',
] as const
const NOT_HANDED_OVER = ['socket', 'secureContext', 'checkServerIdentity', 'pskCallback', 'path'] as const

const tlsOptions = new WeakMap<Socket, TlsOptions>()

/** The TLS options of a connection; undefined without TLS. */
export const tlsOptionsOf = (socket: Socket): TlsOptions | undefined => tlsOptions.get(socket)

export function redirectTls(): void {
  const original = tls.connect as (...args: unknown[]) => Socket
  const replaced = (...args: unknown[]): Socket => {
    const { options, callback } = normalizedArguments(args)
    if (!canBeHandedOver(options)) return original.apply(tls, args)
    const socket = new Socket()
    tlsOptions.set(socket, tlsOptionsFrom(options))
    Object.assign(socket, TLS_MEMBERS)
    if (typeof callback === 'function') socket.once('secureConnect', callback as () => void)
    socket.once('connect', () => socket.emit('secureConnect'))
    socket.connect({
      host: hostOf(options),
      port: Number(options['port']),
      ...('lookup' in options ? { lookup: options['lookup'] as never } : {}),
    })
    return socket
  }
  Reflect.set(tls, 'connect', replaced)
  syncBuiltinESMExports()
}

/** The members of a TLSSocket that clients read. */
const TLS_MEMBERS = {
  encrypted: true,
  authorized: true,
  authorizationError: null,
  alpnProtocol: 'http/1.1',
  getPeerCertificate: () => ({}),
  getCipher: () => ({ name: 'drill', standardName: 'drill', version: 'TLSv1.3' }),
  getProtocol: () => 'TLSv1.3',
  getSession: () => undefined,
  isSessionReused: () => false,
  setServername: () => {},
}

type Options = Readonly<Record<string, unknown>>

function normalizedArguments(args: readonly unknown[]): { readonly options: Options; readonly callback: unknown } {
  const callback = args.findLast((arg) => typeof arg === 'function')
  const objects = args.filter((arg): arg is Options => typeof arg === 'object' && arg !== null)
  const [port, host] = args
  const named = typeof port === 'object' ? {} : { port, ...(typeof host === 'string' ? { host } : {}) }
  return { options: Object.assign({}, named, ...objects) as Options, callback }
}

function canBeHandedOver(options: Options): boolean {
  const { ALPNProtocols: protocols } = options
  const http1 = !Array.isArray(protocols) || protocols.length === 0 || protocols.includes('http/1.1')
  return http1 && NOT_HANDED_OVER.every((name) => options[name] === undefined || options[name] === null)
}

const hostOf = ({ host }: Options): string => (typeof host === 'string' ? host : 'localhost')

function tlsOptionsFrom(options: Options): TlsOptions {
  const host = hostOf(options)
  const forwarded: Record<string, unknown> = {
    rejectUnauthorized: process.env['NODE_TLS_REJECT_UNAUTHORIZED'] !== '0',
    ...(isIP(host) === 0 ? { servername: host } : {}),
  }
  // A server of another protocol may refuse a client that offers HTTP.
  if (options['ALPNProtocols'] !== undefined) forwarded['ALPNProtocols'] = ['http/1.1']
  for (const name of HANDED_OVER) {
    const value = options[name]
    // An agent passes '' if the host is an IP address.
    if (value !== undefined && value !== null && value !== '') forwarded[name] = packed(value)
  }
  return forwarded
}

function packed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(packed)
  if (value instanceof Uint8Array) return { base64: Buffer.from(value).toString('base64') }
  return value
}

/** The options as the gateway hands them to `tls.connect`. */
export function unpacked(forwarded: TlsOptions): Record<string, unknown> {
  const open = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(open)
    if (typeof value === 'object' && value !== null && 'base64' in value) {
      return Buffer.from(String(value.base64), 'base64')
    }
    return value
  }
  return Object.fromEntries(Object.entries(forwarded).map(([name, value]) => [name, open(value)]))
}
