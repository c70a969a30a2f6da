/**
 * Socket: the URLs of a database on a Unix socket, which is always on this machine.
 *
 * @module
 */

import { decoded } from './request.ts'

const PARTS = /^(postgres[\w+]*):\/\/(?:([^/?#:]*)(?::([^/?#]*))?@)?([^/?#:@]*)(?::(\d+))?\/([^/?#@]+)(?:\?([^#]*))?$/

/**
 * The same database with the socket's folder as the URL's host, so that the checks and the driver read the same place.
 * Undefined if the URL does not name exactly one socket.
 */
export function socketUrlOf(given: string): URL | undefined {
  const [, scheme, user = '', password = '', host = '', port = '', name = '', query] = PARTS.exec(given) ?? []
  const parameters = new URLSearchParams(query)
  const [folder = decoded(host), another] = parameters.getAll('host')
  if (!folder.startsWith('/') || another !== undefined) return undefined
  // `pg` encodes a URL with a stray % once more, and would then look the folder up as a host.
  const part = (text: string): string => encodeURIComponent(decoded(text))
  const url = new URL(`${scheme}://${part(user)}:${part(password)}@${encodeURIComponent(folder)}/${part(name)}`)
  url.port = parameters.get('port') ?? port
  parameters.delete('host')
  parameters.delete('port')
  url.search = parameters.toString()
  return url
}
