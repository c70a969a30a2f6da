/**
 * Version 4 of postgres.js. A reserved `sql` refuses queries after its connection has closed, and a batch has one Sync.
 *
 * @module
 */

import { socketOf } from '../../../patches/find-socket.ts'
import { microtask } from '../../../shared/fake-timer-safe-waits.ts'
import type { Wait } from '../postgres/connection/silent-connections.ts'
import { type End, type Link, type Query, type Rows, type Sql, UNKNOWN, type Version } from './driver-types.ts'

interface Query4 extends Query {
  built: { readonly text: string; readonly values: readonly unknown[]; readonly dynamic: boolean }
  build(): Query4['built']
  /** As `then`, without the work for a stack trace. */
  watch(fulfilled: (answer: never) => void, rejected: (error: Error) => void): unknown
  /** Set when it is sent. */
  readonly connection: Connection | undefined
}

interface Connection {
  readonly status: string
  readonly closed?: unknown
  readonly backend?: { readonly pid?: unknown }
  /** Its unanswered queries. A cursor is `awaiting` while the application has its rows. */
  readonly sent?: readonly { readonly awaiting?: boolean }[]
  ref?(): void
  destroy(): void
}

/** The connections that we have held. */
const heldOnes = new WeakMap<Sql, Set<Connection>>()

function openOnes(sql: Sql): Connection[] {
  return [...(heldOnes.get(sql) ?? [])].filter(({ closed }) => closed === null)
}

function noteHeld(sql: Sql, connection: Connection | undefined): void {
  if (connection === undefined || heldOnes.get(sql)?.has(connection) === true) return
  heldOnes.set(sql, new Set([...openOnes(sql), connection]))
}

function waitOf(connection: Connection): Wait | undefined {
  const { sent: [first] = [], backend: { pid } = {} } = connection
  if (first === undefined || first.awaiting === true || typeof pid !== 'number') return undefined
  // A connection that waits keeps the process alive already.
  return { socket: socketOf('ref', () => connection.ref?.()), pid }
}

export const version4: Version = {
  major: 4,
  take: (sql) => sql.reserve().then((reserved) => new Link4(reserved, sql)),
  sessions: (sql) => openOnes(sql).map(waitOf),
  idleCount: (sql) => sql.stats?.idle ?? 0,
  build(query) {
    const built = (query as Query4).build()
    const twin = (on: Sql, text: string) => {
      const made = on.unsafe(text, query.args) as Query4
      made.built = text === built.text ? built : { ...built, text, dynamic: true }
      return made
    }
    return { query, text: built.text, values: built.values, twin }
  },
  own(on, text, values, isPrepared) {
    const typed = values.map((value) => on.typed(value, UNKNOWN))
    return on.unsafe(text, typed, { prepare: isPrepared, simple: !isPrepared && values.length === 0 })
  },
}

class Link4 implements Link {
  readonly sql: Sql & { release(): void }
  readonly #root: Sql
  #known: Query4['connection']
  #latest: Query4 | undefined

  constructor(reserved: Sql & { release(): void }, root: Sql) {
    this.sql = reserved
    this.#root = root
  }

  get status(): string | undefined {
    return this.#connection?.status
  }

  get #connection(): Query4['connection'] {
    return this.#known ?? this.#latest?.connection
  }

  send(query: Query, end: End<never>): void {
    this.#known = this.#connection
    this.#latest = query as Query4
    // The application's own query was traced already.
    query.executed = true
    this.#latest.watch((answer) => end(null, answer), end)
    query.handler(query)
    // The driver sends it in a microtask.
    if (this.#known === undefined) microtask(() => noteHeld(this.#root, (query as Query4).connection))
  }

  sendAll(queries: readonly Query[], end: End<readonly Rows[]>): void {
    this.send(this.sql.batch?.(queries) as Query, (error, answers) => {
      // The place of a statement in our batch would pass for that of a job in `startMany`.
      if (error !== null) Reflect.deleteProperty(error, 'index')
      end(error, answers)
    })
  }

  /** The driver would refuse a query that was sent in this tick. */
  release(): void {
    const release = () => this.sql.release()
    if (this.#latest === undefined || this.#latest.connection !== undefined) release()
    else this.#latest.watch(release, release)
  }

  cut(): void {
    this.#connection?.destroy()
    this.sql.release()
  }
}
