/**
 * Watched sql: a `sql` as ../postgres/connection/silent-connections.ts needs it. The driver does not list its connections, so
 * only those are watched that are being opened, or that the package has held.
 *
 * @module
 */

import type { Socket } from 'node:net'
import { atNextConnect } from '../../../patches/find-socket.ts'
import { backgroundPause } from '../../../shared/fake-timer-safe-waits.ts'
import { handled } from '../../../shared/unawaited.ts'
import { memberOf } from '../../../shared/unknown-values.ts'
import type { Asker, Wait, WatchedPool } from '../postgres/connection/silent-connections.ts'
import { Client, type Source } from './client.ts'
import { driverError, type Sql } from './driver-types.ts'
import { SideLink } from './side-link.ts'

const CONNECT_SECONDS = 5
const NO_BACKOFF_MS = 500

export function watchedSql(source: Source, waitingCount: () => number): WatchedPool {
  const { sql, version } = source
  const opening = openingSockets(sql)
  return {
    get isEmpty() {
      return waitingCount() + source.clients + version.sessions(sql).length === 0
    },
    waits: () => [
      ...opening().map((socket): Wait => ({ socket, pid: 'connecting', cut: () => cutOpening(source, socket) })),
      ...version.sessions(sql).flatMap((wait) => wait ?? []),
    ],
    openAsker: () => askerOn(source),
  }
}

/** The driver keeps a second, unconnected `sql` for `subscribe`. The application has no use for the listening connection of that one. */
function askerOn(source: Source): Asker {
  const spare = memberOf(source.sql, 'subscribe', 'sql') as Sql
  const own = { ...spare.options }
  const { connection } = source.sql.options
  // `listen` copies the options.
  Object.assign(spare.options, { connection, connect_timeout: CONNECT_SECONDS, backoff: 0, min: 0, eager_types: false })
  let link: SideLink
  try {
    link = new SideLink(spare)
  } finally {
    Object.assign(spare.options, own)
  }
  const client = new Client(source, link)
  return {
    get pid() {
      return link.pid
    },
    query: (statement) => client.one(statement),
    close() {
      client.release(true)
      // Version 3 would go on connecting.
      const state = Reflect.get(spare, 'listen') as { sql?: Sql | undefined }
      if (state.sql !== undefined) void handled(state.sql.end({ timeout: 0 }))
      state.sql = undefined
    },
  }
}

/** Lists the sockets on which the server has sent nothing yet. The driver reads the option `socket` just before it connects one. */
function openingSockets({ options }: Sql): () => readonly Socket[] {
  let sockets: Socket[] = []
  const list = () => (sockets = sockets.filter((socket) => !socket.destroyed && socket.bytesRead === 0))
  let given = memberOf(options, 'socket')
  const get = () => {
    if (!given) atNextConnect(options.port, (socket) => list().push(socket))
    return given
  }
  const set = (value: unknown) => {
    given = value
  }
  if (!given) Reflect.defineProperty(options, 'socket', { enumerable: false, get, set })
  return list
}

/** Version 3 connects again at once. Version 4 counts each as a failure, and would wait up to 20 s although the server answers. */
function cutOpening({ sql: { options }, version }: Source, socket: Socket): void {
  if (version.major === 3) return void socket.destroy()
  socket.destroy(driverError('CONNECTION_CLOSED', 'The connection stayed silent'))
  const { backoff } = options
  if (backoff === 0) return
  options.backoff = 0
  void backgroundPause(NO_BACKOFF_MS).then(() => (options.backoff = backoff))
}
