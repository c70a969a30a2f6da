/**
 * Watched pool: a `pg.Pool` as ../silent-connections.ts needs it. A client that lacks one of these private members is left alone.
 *
 * @module
 */

import { poolOption } from '../../options.ts'
import type { PgResult, PgStatement } from '../driver-types.ts'
import type { Asker, DriverSocket, Wait, WatchedPool } from '../silent-connections.ts'
import { owned } from '../type-parsers.ts'
import { clientListOf } from './pool-clients.ts'

interface DriverClient {
  readonly _connected?: unknown
  readonly readyForQuery?: unknown
  readonly processID?: unknown
  readonly connection?: { readonly stream?: DriverSocket }
  on(event: 'error', listener: () => void): unknown
  connect(): Promise<unknown>
  query(statement: PgStatement): Promise<PgResult>
  end(): Promise<unknown>
  unref?(): void
}

interface DriverPool {
  /** A pool on another driver brings its own. */
  readonly watched?: WatchedPool
  readonly Client?: new (options: unknown) => DriverClient
  readonly options?: unknown
}

export function watchedPool(pool: DriverPool): WatchedPool | undefined {
  const { watched, Client, options } = pool
  // Without the options, a new client would ask the server at the default address.
  if (typeof Client !== 'function' || !options || poolOption(pool, 'embedded') !== undefined) return watched
  return {
    get isEmpty() {
      return clientListOf(pool).length === 0
    },
    waits: () => (clientListOf(pool) as unknown as readonly DriverClient[]).flatMap(waitOf),
    openAsker: () => askerOn(new Client(options)),
  }
}

const ignored = () => {}
const guarded = new WeakSet<DriverClient>()

function waitOf(client: DriverClient): Wait[] {
  const { _connected, readyForQuery, processID, connection } = client
  if (_connected === false) return [{ socket: connection?.stream, pid: 'connecting' }]
  if (readyForQuery !== false || typeof processID !== 'number') return []
  // The application may hold it without a listener, and the `error` event of a cut would then end the process.
  if (!guarded.has(client)) client.on('error', ignored)
  guarded.add(client)
  return [{ socket: connection?.stream, pid: processID }]
}

function askerOn(client: DriverClient): Asker {
  client.on('error', ignored)
  const connected = client.connect()
  client.unref?.()
  return {
    get pid() {
      return client.processID
    },
    query: (statement) => connected.then(() => client.query(owned(statement))),
    close() {
      client.end().catch(ignored)
      client.connection?.stream?.destroy()
    },
  }
}
