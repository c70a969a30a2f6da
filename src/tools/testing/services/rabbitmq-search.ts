/**
 * Finds a RabbitMQ: the one in AMQP_URL, or an installed server.
 *
 * @module
 */

import { access, constants, readdir, realpath } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'

export interface RabbitSearch {
  /** @deprecated Has no effect: a missing server is never installed. */
  readonly install?: boolean | undefined
  /** Whether AMQP_URL counts. Default true; false for tests that kill their broker. */
  readonly url?: boolean | undefined
}

export type RabbitFound =
  | { readonly kind: 'url'; readonly url: string }
  /** `server` is the start script itself, never a wrapper that changes the user. */
  | { readonly kind: 'server'; readonly server: string; readonly how: string }
  | { readonly kind: 'none'; readonly reason: string }

/** Looks for AMQP_URL first, then for an installed server. */
export async function findRabbit(search: RabbitSearch = {}): Promise<RabbitFound> {
  const url = process.env['AMQP_URL']
  if (search.url !== false && url !== undefined && url !== '') return { kind: 'url', url }
  const server = await installedServer()
  if (server !== undefined) return { kind: 'server', server, how: `installed: ${server}` }
  return { kind: 'none', reason: 'AMQP_URL is not set and no rabbitmq-server is installed' }
}

/** The server's own start script. Unlike the wrappers that change the user, it is in an `sbin` next to `plugins`. */
async function installedServer(): Promise<string | undefined> {
  const candidates = ['/usr/lib/rabbitmq/bin/rabbitmq-server']
  for (const base of ['/usr/lib/rabbitmq/lib', '/opt/rabbitmq', '/opt']) {
    for (const entry of await readdir(base).catch(() => [])) {
      if (entry.startsWith('rabbitmq_server-')) candidates.push(join(base, entry, 'sbin', 'rabbitmq-server'))
    }
  }
  const path = (process.env['PATH'] ?? '').split(delimiter).filter((entry) => entry !== '')
  for (const folder of [...path, '/opt/homebrew/sbin', '/usr/local/sbin'])
    candidates.push(join(folder, 'rabbitmq-server'))
  for (const candidate of candidates) {
    const script = await realpath(candidate).catch(() => undefined)
    if (script === undefined) continue
    const plugins = join(dirname(dirname(script)), 'plugins')
    const usable = await Promise.all([access(script, constants.X_OK), access(plugins, constants.R_OK)]).catch(
      () => false,
    )
    if (usable !== false) return script
  }
  return undefined
}
